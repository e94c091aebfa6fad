using System.ComponentModel;

namespace Quorate.Server.Replication;

/// <summary>
/// Replaces the host name in a URL by its address. Throws an <see cref="IOException"/> if the name cannot be resolved.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public delegate Task<string> ResolveUrl(string url, CancellationToken cancellation);
