namespace Quorate.Server.Hosting.Discovery;

/// <summary>The discovery service has refused this member. Repeating the request would not help.</summary>
internal sealed class DiscoveryException(string message) : Exception(message);
