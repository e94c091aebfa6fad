using System.Collections.Concurrent;

namespace Quorate.Replication.Context;

/// <summary>
/// Measures how long each peer has been unreachable while this member was part of a working cluster. When this member has no
/// leader or is suspended, it cannot tell whether its peers are at fault, so each such outage resets all measurements. The member
/// loop calls <see cref="Tick"/>, and any thread may read the result.
/// </summary>
internal sealed class PeerSilenceTimer(MemberContext local)
{
    /// <summary>
    /// The member may lack a leader for this many election timeouts before that counts as an outage. An ordinary election can
    /// take so long.
    /// </summary>
    private const int GapElections = 2;

    private readonly ConcurrentDictionary<ulong, long> _silentSince = [];
    private long _hadLeaderAt;

    private TimeProvider Time => local.Options.Time;

    /// <summary>
    /// Whether the last tick with a known leader is too long ago, because there was no leader or the process was suspended.
    /// </summary>
    private bool IsInOutage =>
        Time.GetElapsedTime(Volatile.Read(ref _hadLeaderAt)) > GapElections * local.Options.ElectionTimeout;

    public void Tick()
    {
        if (local.LeaderId == 0)
        {
            return;
        }

        if (IsInOutage)
        {
            _silentSince.Clear();
        }

        long now = Time.GetTimestamp();
        Volatile.Write(ref _hadLeaderAt, now);
        foreach (ulong peer in local.Cluster.Members.Keys)
        {
            _ = local.IsConnected(peer) ? _silentSince.TryRemove(peer, out _) : _silentSince.TryAdd(peer, now);
        }
    }

    public TimeSpan Of(ulong peer)
    {
        TimeSpan silence = !IsInOutage && !local.IsConnected(peer) && _silentSince.TryGetValue(peer, out long since)
            ? Time.GetElapsedTime(since) : TimeSpan.Zero;

        // A connection may have come and gone between two ticks, which Tick cannot see. So the silence is at most the time since
        // the peer's last message.
        return local.Transport.SinceLastContact(peer) is { } heard && heard < silence ? heard : silence;
    }
}
