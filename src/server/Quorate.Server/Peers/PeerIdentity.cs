using System.ComponentModel;

namespace Quorate.Server.Peers;

/// <summary>What this member tells its peers about itself.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record PeerIdentity(ulong Id, ulong ClusterId, string Version, IReadOnlyList<string> PeerUrls);
