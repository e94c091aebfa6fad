using System.Net;
using System.Net.Sockets;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Protocol.Transport;

/// <summary>
/// Opens outgoing connections over TCP or Unix sockets. It resolves a name at each dial and races its addresses (RFC 8305): the
/// next one is tried as soon as an attempt fails or has taken <see cref="AttemptDelay"/>, and the first connection wins.
/// </summary>
internal sealed record Dialer
{
    /// <summary>How long a connection attempt runs before the next address is tried in parallel (RFC 8305 §5).</summary>
    public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

    public static Dialer Default { get; } = new();

    /// <summary>Sets up each TCP socket before it connects. If it throws, that attempt fails.</summary>
    public Action<Socket>? Prepare { get; init; }

    /// <summary>Connects a socket to one address. If that fails or is cancelled, the dialer closes the socket.</summary>
    public Func<Socket, EndPoint, CancellationToken, Task> Attempt { get; init; } =
        static (socket, place, cancellation) => socket.ConnectAsync(place, cancellation).AsTask();

    public Func<string, CancellationToken, Task<IPAddress[]>> Lookup { get; init; } = HostLookup.FindAsync;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Alternates between IPv6 and IPv4, so that a broken family delays a dial only once (RFC 8305 §4).</summary>
    public static IEnumerable<IPAddress> Interleave(IEnumerable<IPAddress> addresses) => addresses
        .GroupBy(address => address.AddressFamily)
        .SelectMany(family => family.Select((address, rank) => (Address: address, Rank: rank)))
        .OrderBy(each => each.Rank).Select(each => each.Address);

    /// <inheritdoc cref="ConnectAsync"/>
    public async Task<Stream> OpenAsync(EndPoint place, CancellationToken cancellation) =>
        new NetworkStream(await ConnectAsync(place, cancellation).ConfigureAwait(false), ownsSocket: true);

    /// <param name="place">A host name or an IP address with a port, or a Unix socket.</param>
    /// <exception cref="SocketException">The name was not found, or all its addresses have failed.</exception>
    public async Task<Socket> ConnectAsync(EndPoint place, CancellationToken cancellation)
    {
        EndPoint[] candidates = place switch
        {
            DnsEndPoint name => Candidates(await Lookup(name.Host, cancellation).ConfigureAwait(false), name.Port),
            IPEndPoint address => Candidates([address.Address], address.Port),
            _ => [place],
        };
        return await (candidates is [var only] ? AttemptAsync(only, cancellation) : RaceAsync(new(candidates), cancellation))
            .ConfigureAwait(false);
    }

    private static EndPoint[] Candidates(IPAddress[] addresses, int port) =>
        [.. Interleave(addresses.SelectMany(Destinations)).Select(address => new IPEndPoint(address, port))];

    /// <summary>
    /// Returns the addresses to dial for an address. An IPv4-mapped one becomes plain IPv4. A wildcard such as 0.0.0.0 becomes
    /// loopback: people often dial the address that a server listens on, and Linux takes a wildcard for this host, but Windows
    /// does not.
    /// </summary>
    private static IPAddress[] Destinations(IPAddress address) => address switch
    {
        { IsIPv4MappedToIPv6: true } => [address.MapToIPv4()],
        _ when address.Equals(IPAddress.Any) => [IPAddress.Loopback],
        _ when address.Equals(IPAddress.IPv6Any) => [IPAddress.IPv6Loopback, IPAddress.Loopback],
        _ => [address],
    };

    /// <summary>Whether an error only says that this host cannot use such an address, and nothing about the server.</summary>
    private static bool IsLocal(SocketException error) => error.SocketErrorCode is SocketError.AddressFamilyNotSupported
        or SocketError.AddressNotAvailable or SocketError.NetworkUnreachable;

    private async Task<Socket> RaceAsync(Queue<EndPoint> untried, CancellationToken cancellation)
    {
        using var race = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        List<Task<Socket>> attempts = [];
        SocketException? failure = null;
        try
        {
            while (untried.Count + attempts.Count > 0)
            {
                cancellation.ThrowIfCancellationRequested();
                Task delay = Task.Delay(untried.Count > 1 ? AttemptDelay : Timeout.InfiniteTimeSpan, Time, race.Token);
                if (untried.TryDequeue(out EndPoint? next))
                {
                    attempts.Add(AttemptAsync(next, race.Token));
                }

                if (await Task.WhenAny([.. attempts, delay]).ConfigureAwait(false) is Task<Socket> ended)
                {
                    attempts.Remove(ended);
                    try
                    {
                        return await ended.ConfigureAwait(false);
                    }
                    catch (SocketException error)
                    {
                        failure = failure is null || IsLocal(failure) ? error : failure;
                    }
                }
            }

            throw failure!;
        }
        finally
        {
            await race.CancelAsync().ConfigureAwait(false);
            await ((Task)Task.WhenAll(attempts)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (Task<Socket> loser in attempts.Where(attempt => attempt.IsCompletedSuccessfully))
            {
                loser.Result.Dispose();
            }
        }
    }

    private async Task<Socket> AttemptAsync(EndPoint place, CancellationToken cancellation)
    {
        bool isTcp = place is IPEndPoint;
        var socket = new Socket(place.AddressFamily, SocketType.Stream, isTcp ? ProtocolType.Tcp : ProtocolType.Unspecified);
        try
        {
            if (isTcp)
            {
                socket.NoDelay = true;
                Prepare?.Invoke(socket);
            }

            await Attempt(socket, place, cancellation).ConfigureAwait(false);

            // Read the remote address now, because the socket caches it. The HTTP handler asks for it later, and would otherwise
            // get a bare SocketException if the connection had been reset by then.
            _ = socket.RemoteEndPoint;
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
