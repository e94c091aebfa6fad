using Quorate.Protocol;

namespace Quorate.Client.Members;

/// <summary>The result of asking all members of a cluster for their state once.</summary>
/// <param name="History">
/// The id of the cluster's lineage, which distinguishes it from another cluster with the same cluster id; 0 if it is unknown.
/// </param>
/// <param name="Urls">
/// For each member that has answered, the URL at which it did; null if it was reached through the client's own connection, which
/// is used with a discovery domain.
/// </param>
internal sealed record ClusterObservation(ulong ClusterId, ulong History, ClusterVerdict Verdict,
    IReadOnlyDictionary<ulong, string?> Urls)
{
    /// <summary>The status of each member that has answered.</summary>
    public required IReadOnlyDictionary<ulong, StatusResponse> Statuses { get; init; }
}
