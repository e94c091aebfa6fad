using System.Collections.Concurrent;

namespace Quorate.Simulation.Histories.Coordination;

/// <summary>What the clients of locks, elections, leases and watches have seen. Any thread may add to it.</summary>
/// <param name="prefix">Begins all of their keys, and ends with a slash.</param>
internal sealed class CoordinationHistory(string prefix)
{
    /// <summary>Begins each value that a candidate proclaims, which it does as soon as it is elected.</summary>
    public const string Proclamation = "proclamation ";

    public string Prefix => prefix;

    public ConcurrentQueue<Grant> Grants { get; } = new();

    /// <summary>Keys whose calls had all failed by a revision, on members that could clean up.</summary>
    public ConcurrentQueue<(string Key, long Revision)> Abandoned { get; } = new();

    /// <summary>Moments at which one revision was committed, and a route's member had applied only another.</summary>
    public ConcurrentQueue<(string Route, long Committed, long Applied)> Lags { get; } = new();

    public ConcurrentQueue<Renewal> Renewals { get; } = new();

    public ConcurrentQueue<Observation> Observations { get; } = new();

    public ConcurrentQueue<Watch> Watches { get; } = new();

    public bool Covers(StoredChange change) => change.Key.StartsWith(prefix, StringComparison.Ordinal);

    /// <summary>
    /// Returns a key that is attached to a lease from its start. The client writes it again before it releases a lock. So its
    /// second change marks the revision from which the lease's locks may end.
    /// </summary>
    public string MarkerOf(long lease) => $"{prefix}lease-{lease:x}";

    /// <summary>A successful call of Lock or Campaign.</summary>
    /// <param name="Revision">The header's revision for a lock, and the leader's revision for a campaign.</param>
    public sealed record Grant(string Route, string Key, long Lease, bool IsCampaign, long Revision);

    /// <param name="FollowsEnd">Whether the lease's revocation was acknowledged before the renewal was sent.</param>
    public sealed record Renewal(string Route, long Lease, bool FollowsEnd, long Ttl);

    /// <summary>The leaders that one Observe stream has delivered, each with its modification revision.</summary>
    public sealed record Observation(string Route, string Election, List<StoredChange> Leaders);

    /// <summary>The responses to one watch of the prefix. Those without a change are progress notices.</summary>
    /// <param name="Created">The revision after which the watch began.</param>
    public sealed record Watch(string Route, long Created, List<(long Revision, StoredChange? Change)> Responses);
}
