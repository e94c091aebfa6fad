using Quorate.Diagnostics.Text;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;

namespace Quorate.Replication.Loop;

/// <summary>Logs heartbeats that the leader sends too late: the followers may soon elect another (spec 06 §12.6).</summary>
internal sealed class HeartbeatMonitor(MemberContext local)
{
    private readonly TimeProvider _time = local.Options.Time;
    private readonly Dictionary<ulong, long> _lastSent = [];

    /// <summary>Forgets the heartbeats of a term that has ended.</summary>
    public void Reset() => _lastSent.Clear();

    public void NoteSent(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            if (message.Type != MessageType.Heartbeat)
            {
                continue;
            }

            long now = _time.GetTimestamp();
            TimeSpan expected = 2 * local.Options.HeartbeatInterval;
            if (_lastSent.TryGetValue(message.To, out long last) && _time.GetElapsedTime(last, now) is var taken
                && taken > expected)
            {
                local.Options.Metrics.HeartbeatFailures.Add();
                local.Log.Warn(
                    "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
                    ("to", message.To.ToString("x")), ("heartbeat-interval", GoDuration.Format(local.Options.HeartbeatInterval)),
                    ("expected-duration", GoDuration.Format(expected)),
                    ("exceeded-duration", GoDuration.Format(taken - expected)));
            }

            _lastSent[message.To] = now;
        }
    }
}
