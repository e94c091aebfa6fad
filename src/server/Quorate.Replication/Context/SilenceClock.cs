using System.Collections.Concurrent;

namespace Quorate.Replication.Context;

/// <summary>
/// Measures how long each peer has been silent while this member has had a quorum. Its own outages say nothing about others, so
/// each of them starts all times again. The member loop ticks it, and any thread may read it.
/// </summary>
internal sealed class SilenceClock(MemberContext local)
{
    /// <summary>An election takes up to this many election timeouts, and is no outage.</summary>
    private const int GapElections = 2;

    private readonly ConcurrentDictionary<ulong, long> _silentSince = [];
    private long _hadLeaderAt;

    private TimeProvider Time => local.Options.Time;

    /// <summary>Whether the member has lacked a leader, or has been suspended.</summary>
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

        // A connection may have come and gone between two ticks.
        return local.Transport.SinceLastContact(peer) is { } heard && heard < silence ? heard : silence;
    }
}
