using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport;

namespace Quorate.Http.Listening;

/// <summary>
/// The listening sockets. They are bound first at a start, so if a port is in use, the start fails before any file is changed.
/// Clients that connect early wait until the member is ready (spec 06 §9.3).
/// </summary>
internal sealed class BoundSockets(bool reusesPort) : IDisposable
{
    private readonly ConcurrentDictionary<string, Socket> _sockets = new();
    private readonly List<(string Url, string Bound)> _chosen = [];

    /// <summary>
    /// Binds the addresses of one server, each address once. Throws an <see cref="IOException"/> with etcd's message if that
    /// fails. Different URLs with port 0 get different ports.
    /// </summary>
    public void Bind(IEnumerable<EtcdUrl> urls)
    {
        foreach (EtcdUrl url in urls.DistinctBy(url => url is { IsUnix: false, Port: 0 } ? url.Text : KeyOf(PlaceOf(url))))
        {
            Bind(url);
        }
    }

    /// <summary>
    /// Returns the URLs with port 0 that were bound since the last call, each with the URL that has the port chosen by the
    /// operating system.
    /// </summary>
    public IReadOnlyList<(string Url, string Bound)> DequeueChosenPorts()
    {
        (string, string)[] chosen = [.. _chosen];
        _chosen.Clear();
        return chosen;
    }

    /// <summary>Returns the socket bound to an address and removes it from this collection. The caller then owns it.</summary>
    public Socket Detach(EndPoint place) => _sockets.TryRemove(KeyOf(place), out Socket? socket)
        ? socket
        : throw new InvalidOperationException($"{place} was not bound");

    /// <summary>Returns the socket bound to an address, which stays in this collection.</summary>
    public Socket Borrow(EndPoint place) => _sockets[KeyOf(place)];

    private void Bind(EtcdUrl url)
    {
        EndPoint place = PlaceOf(url);
        ProtocolType protocol = place is IPEndPoint ? ProtocolType.Tcp : ProtocolType.Unspecified;
        Socket? socket = null;
        try
        {
            if (OperatingSystem.IsWindows() && url.IsUnix && Path.GetFileName(url.UnixPath).Contains(':'))
            {
                throw new IOException("Windows allows no colon in the name of a file; use a path such as unix://C:/etcd/socket");
            }

            socket = new Socket(place.AddressFamily, SocketType.Stream, protocol);
            if (place is IPEndPoint network)
            {
                Prepare(socket, network);
            }
            else
            {
                File.Delete(url.UnixPath);
            }

            socket.Bind(place);
            socket.Listen(int.MaxValue);
            if (place is IPEndPoint { Port: 0 } && socket.LocalEndPoint is IPEndPoint chosen)
            {
                // Take only the port from the socket, and keep the IP address as given. The server later looks the socket up by
                // the URL with the chosen port, which has that same address.
                place = new IPEndPoint(((IPEndPoint)place).Address, chosen.Port);
                _chosen.Add((url.Text, $"{url.Text[..^1]}{chosen.Port}"));
            }

            _sockets[KeyOf(place)] = socket;
        }
        catch (Exception error) when (error is SocketException or IOException or UnauthorizedAccessException)
        {
            socket?.Dispose();
            string address = url.Address.Replace("localhost", "127.0.0.1", StringComparison.Ordinal);
            throw new IOException($"listen {(url.IsUnix ? "unix" : "tcp")} {address}: bind: {DescribeBindError(error)}", error);
        }
    }

    public static EndPoint PlaceOf(EtcdUrl url) => url.IsUnix
        ? new UnixDomainSocketEndPoint(url.UnixPath)
        : new ListeningEndPoint(url.Host switch
        {
            "localhost" => IPAddress.Loopback,
            "" => Everywhere,
            _ => OrEverywhere(IPAddress.Parse(url.Host)),
        }, url.Port);

    /// <summary>
    /// All addresses of the machine. IPv6 sockets also accept IPv4. Without IPv6, it is the IPv4 address 0.0.0.0.
    /// </summary>
    public static IPAddress Everywhere => Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;

    /// <summary>Replaces 0.0.0.0 and [::] by all addresses, and an IPv4-mapped address by the plain one, as Go does.</summary>
    public static IPAddress OrEverywhere(IPAddress address)
    {
        address = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        return address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any) ? Everywhere : address;
    }

    /// <summary>Converts an IPv4 address that is mapped to IPv6 back to IPv4.</summary>
    public static EndPoint? Plain(EndPoint? place) => place is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped
        ? new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port) : place;

    /// <summary>Describes in etcd's words why listening on an address has failed.</summary>
    public static string DescribeBindError(Exception error) => (error as SocketException)?.SocketErrorCode switch
    {
        SocketError.AddressAlreadyInUse => "address already in use",
        SocketError.AddressNotAvailable => "cannot assign requested address",
        SocketError.AccessDenied => "permission denied",
        _ => error.Message,
    };

    /// <summary>
    /// Closes a listening socket and frees its port at once. Between fork and exec, a child process holds a copy of the
    /// descriptor, which keeps the port bound. On Linux, shutdown(2) stops the socket listening, whoever holds a copy.
    /// </summary>
    public static void Close(Socket listener)
    {
        try
        {
            if (OperatingSystem.IsLinux())
            {
                listener.Shutdown(SocketShutdown.Both);
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // Another server on the same port has closed the socket already.
        }

        listener.Dispose();
    }

    public void Dispose()
    {
        foreach (Socket socket in _sockets.Values)
        {
            Close(socket);
        }

        _sockets.Clear();
    }

    private void Prepare(Socket socket, IPEndPoint place)
    {
        const int KeepAliveSeconds = 30, SocketLevel = 1, ReusePort = 15, SocketLevelOfMacs = 0xffff, ReusePortOfMacs = 0x200;
        if (place.AddressFamily == AddressFamily.InterNetworkV6)
        {
            socket.DualMode = place.Address.Equals(IPAddress.IPv6Any);
        }

        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveSeconds);
        if (reusesPort && OperatingSystem.IsLinux())
        {
            socket.SetRawSocketOption(SocketLevel, ReusePort, BitConverter.GetBytes(1));
        }
        else if (reusesPort && OperatingSystem.IsMacOS())
        {
            socket.SetRawSocketOption(SocketLevelOfMacs, ReusePortOfMacs, BitConverter.GetBytes(1));
        }
    }

    /// <summary>
    /// Sets the time after which the operating system closes a connection whose other side acknowledges no data
    /// (TCP_USER_TIMEOUT, RFC 5482). It has an effect only on Linux.
    /// </summary>
    public static void LimitSilence(Socket socket, TimeSpan time)
    {
        const int TcpLevel = 6, UserTimeout = 18;
        if (OperatingSystem.IsLinux())
        {
            socket.SetRawSocketOption(TcpLevel, UserTimeout,
                BitConverter.GetBytes((int)Math.Min(time.TotalMilliseconds, int.MaxValue)));
        }
    }

    private static string KeyOf(EndPoint place) => place.ToString() ?? "";
}
