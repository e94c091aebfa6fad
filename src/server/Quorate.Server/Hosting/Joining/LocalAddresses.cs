using System.Net;
using System.Net.Sockets;

namespace Quorate.Server.Hosting.Joining;

/// <summary>Asks the operating system about the addresses of this host. Nothing is sent.</summary>
internal static class LocalAddresses
{
    /// <summary>The address that Debian and Ubuntu give the name of the host in /etc/hosts.</summary>
    public static IPAddress OfOwnName { get; } = IPAddress.Parse("127.0.1.1");

    public static bool Contains(IPAddress address) => IPAddress.IsLoopback(address)
        || (SourceFor(address) is { } source && (source.Equals(address) || IPAddress.IsLoopback(source)));

    /// <summary>
    /// Whether a TCP socket can be bound to this address and port now, which this finds out by binding one briefly.
    /// </summary>
    public static bool IsFree(IPEndPoint place)
    {
        try
        {
            using var socket = new Socket(place.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(place);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>Returns the source address that a packet to an address would have; null if there is no route to it.</summary>
    public static IPAddress? SourceFor(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(address, 9);
            return (socket.LocalEndPoint as IPEndPoint)?.Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
