using System.Net;
using System.Net.Sockets;

namespace Quorate.Tests.Support;

/// <summary>
/// Provides addresses for test servers. These are Unix sockets, which need no port. On Windows they are loopback ports chosen by
/// the system, because Wine does not support Unix sockets.
/// </summary>
internal static class LocalSocket
{
    private const string Unix = "unix:";

    /// <summary>
    /// Returns an address for a test server to bind to. On Windows its port is 0, so clients must use the LocalEndPoint of the
    /// bound socket.
    /// </summary>
    public static EndPoint In(string directory) => OperatingSystem.IsWindows()
        ? new IPEndPoint(IPAddress.Loopback, 0)
        : new UnixDomainSocketEndPoint(Path.Combine(directory, "socket"));

    public static Socket For(EndPoint place) => place is IPEndPoint
        ? new Socket(place.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }
        : new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    /// <summary>Formats a socket address as an endpoint URL for an etcd client.</summary>
    public static string Format(EndPoint place) => place is IPEndPoint ? $"http://{place}" : $"{Unix}{place}";

    public static EndPoint Parse(string endpoint) => endpoint.StartsWith(Unix, StringComparison.Ordinal)
        ? new UnixDomainSocketEndPoint(endpoint[Unix.Length..])
        : IPEndPoint.Parse(new Uri(endpoint).Authority);
}
