using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Server.Hosting.Joining;

/// <summary>Asks the operating system about the addresses of this host. Nothing is sent to an address in question.</summary>
internal static class LocalAddresses
{
    private static readonly TimeSpan s_lookupTime = TimeSpan.FromSeconds(2);

    /// <summary>The address that Debian and Ubuntu give the name of the host in /etc/hosts.</summary>
    public static IPAddress OfOwnName { get; } = IPAddress.Parse("127.0.1.1");

    public static bool Contains(IPAddress address) => IPAddress.IsLoopback(address)
        || (SourceFor(address) is { } source && (source.Equals(address) || IPAddress.IsLoopback(source)));

    /// <summary>Whether one of the URLs is a Unix socket, or has an address of this host. Names are looked up briefly.</summary>
    public static async Task<bool> ContainsAnyAsync(IReadOnlyList<string> urls, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(s_lookupTime);
        return (await Task.WhenAll(urls.Select(IsLocalAsync)).ConfigureAwait(false)).Contains(true);

        async Task<bool> IsLocalAsync(string text)
        {
            try
            {
                EtcdUrl url = EtcdUrl.Parse(text);
                return url.IsUnix || (await HostLookup.FindAsync(url.Host, limit.Token).ConfigureAwait(false)).Any(Contains);
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException or FormatException
                or ArgumentException)
            {
                cancellation.ThrowIfCancellationRequested();
                return false;
            }
        }
    }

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
