using Quorate.Server.Membership;

namespace Quorate.Replication.Spares;

/// <summary>Whether the cluster has a place for a spare now.</summary>
/// <param name="Reason">Why there is a place or none, as a clause that can follow "because".</param>
/// <param name="Silent">The voter whose place it is, or would be; null for a vacancy, and if all voters are there.</param>
internal sealed record Place(bool IsFree, string Reason, ClusterMember? Silent = null)
{
    /// <summary>The time until the silent voter may be replaced; null if waiting does not lead to that.</summary>
    public TimeSpan? Remaining { get; init; }

    /// <summary>The running voter whose place it is. It stays until its successor votes.</summary>
    public ClusterMember? Leaving { get; init; }

    /// <summary>Whether the place is free only for the sake of the spread over the zones.</summary>
    public bool IsForSpread { get; init; }
}
