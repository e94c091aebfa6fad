namespace Quorate.Replication.Peers;

/// <summary>
/// Replaces the host name in a URL by its address. Throws an <see cref="IOException"/> if the name cannot be resolved.
/// </summary>
internal delegate Task<string> ResolveUrl(string url, CancellationToken cancellation);
