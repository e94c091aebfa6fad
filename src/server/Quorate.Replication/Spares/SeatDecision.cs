using Quorate.Replication.Membership;

namespace Quorate.Replication.Spares;

/// <summary>Whether a spare may take a seat now, and whose. A seat is the position of one voter in the cluster.</summary>
/// <param name="Reason">Why there is a free seat or none, as a clause that can follow "because".</param>
/// <param name="Silent">
/// The silent voter whose seat is in question, whether or not the spare may take it; null if the decision concerns none.
/// </param>
internal sealed record SeatDecision(bool IsFree, string Reason, ClusterMember? Silent = null)
{
    /// <summary>
    /// The time until the silent voter may be replaced, or zero if it may be now. It is null if there is no silent voter, or if
    /// something other than time prevents its replacement.
    /// </summary>
    public TimeSpan? Remaining { get; init; }

    /// <summary>
    /// The running voter whose seat the spare takes; null if there is none. It stays a voter until its successor is one.
    /// </summary>
    public ClusterMember? Leaving { get; init; }

    /// <summary>Whether the seat is handed over only to spread the voters more evenly over the zones.</summary>
    public bool IsForSpread { get; init; }
}
