namespace Quorate.Server.Peers;

/// <summary>What this member tells its peers about itself.</summary>
internal sealed record PeerIdentity(ulong Id, ulong ClusterId, string Version, IReadOnlyList<string> PeerUrls);
