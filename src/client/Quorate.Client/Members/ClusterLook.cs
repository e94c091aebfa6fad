namespace Quorate.Client.Members;

/// <summary>The result of one look at a cluster.</summary>
/// <param name="Urls">For each member that has answered, the URL at which it did; null for the client's own endpoints.</param>
internal sealed record ClusterLook(ulong ClusterId, ClusterVerdict Verdict, IReadOnlyDictionary<ulong, string?> Urls);
