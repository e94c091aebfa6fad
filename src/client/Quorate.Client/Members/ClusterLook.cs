using Quorate.Protocol;

namespace Quorate.Client.Members;

/// <summary>The result of one look at a cluster.</summary>
/// <param name="History">What tells this cluster from another one with the same id; 0 if it is unknown.</param>
/// <param name="Urls">For each member that has answered, the URL at which it did; null for the client's own endpoints.</param>
internal sealed record ClusterLook(ulong ClusterId, ulong History, ClusterVerdict Verdict,
    IReadOnlyDictionary<ulong, string?> Urls)
{
    /// <summary>The status of each member that has answered.</summary>
    public required IReadOnlyDictionary<ulong, StatusResponse> Statuses { get; init; }
}
