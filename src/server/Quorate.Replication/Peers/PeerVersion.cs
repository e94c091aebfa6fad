namespace Quorate.Replication.Peers;

/// <summary>The versions that a member reports (spec 04 §4.5).</summary>
/// <param name="Server">The member's own version, such as 3.5.30.</param>
/// <param name="Cluster">The cluster version, such as 3.5.0, or <c>not_decided</c>.</param>
internal sealed record PeerVersion(string Server, string Cluster);
