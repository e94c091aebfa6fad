using Quorate.Replication.Context;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Upkeep.Polling;

/// <summary>
/// Reports peers whose responses keep arriving late. It times requests for the list of members, which wait for no disk, unlike
/// appends and the heartbeats of Go etcd. Only the task of <see cref="PeerPoller"/> uses it.
/// </summary>
internal sealed class SlowLinkCheck(MemberContext local)
{
    private const int Samples = 4;

    /// <summary>
    /// Roughly how often a round trip has to wait for a processor. A scheduling delay can lengthen it that many times.
    /// </summary>
    private const int WakeUps = 4;

    /// <summary>
    /// A round trip above this many milliseconds is slow. In a well-tuned cluster, it takes at most two heartbeat intervals.
    /// </summary>
    private readonly double _limitMs = Math.Max(200, 2 * local.Options.HeartbeatInterval.TotalMilliseconds);

    private long[] _delays = [];

    /// <summary>
    /// For each peer, the durations in milliseconds of up to four of the latest slow round trips. A fast or failed one clears
    /// them.
    /// </summary>
    private Dictionary<ulong, long[]> _slow = [];

    public bool HasSuspect => _slow.Values.Any(trips => trips.Length > 0);

    public void NoteSchedulingDelay(TimeSpan delay)
    {
        _delays = [.. _delays.TakeLast(Samples - 1), Math.Max(0, (long)delay.TotalMilliseconds)];
        local.State.SchedulingDelayMs = _delays.Max();
    }

    public void Report(PeerAnswer[] answers)
    {
        _slow = answers.ToDictionary(each => each.Member.Id, SlowTripsAfter);
        local.Findings.Report("links", answers.Select(each => each.Member).Where(peer => _slow[peer.Id].Length == Samples)
            .Select(peer => new Concern(ConcernKind.SlowLink, peer.Id, $"The link from {local.Options.Name} to {peer.Name} is "
                + $"slow: a round trip takes {_slow[peer.Id].Min()} ms. Check the network between them. If they are that far "
                + "apart, set --heartbeat-interval to this time and --election-timeout to ten times as much on all members")));
    }

    private long[] SlowTripsAfter(PeerAnswer answer)
    {
        long trip = (long)answer.RoundTrip.TotalMilliseconds;

        // A replica may be far away on purpose, and no write or election waits for it. If it falls behind, that is reported.
        bool hasReplica = local.IsReplica || answer is { Member.IsLearner: true, Cluster.Report.StaysLearner: true };
        if (!answer.IsOurs || trip <= _limitMs || hasReplica)
        {
            return [];
        }

        // If the scheduling delay of either member can explain the slow round trip, it proves nothing about the link, and is not
        // recorded.
        long delay = Math.Max(local.State.SchedulingDelayMs, answer.Cluster!.Report?.SchedulingDelayMs ?? 0);
        long[] before = _slow.GetValueOrDefault(answer.Member.Id, []);
        return trip / WakeUps <= delay ? before : [.. before.TakeLast(Samples - 1), trip];
    }
}
