namespace Quorate.Server.Hosting.Discovery;

/// <summary>
/// The discovery service cannot admit this member, because the cluster is full, or the key with its size is missing or malformed.
/// Repeating the request would not help.
/// </summary>
internal sealed class DiscoveryException(string message) : Exception(message);
