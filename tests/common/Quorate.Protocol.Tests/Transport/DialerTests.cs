using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol.Transport;

namespace Quorate.Protocol.Tests.Transport;

/// <summary>How the dialer chooses among the addresses of a name.</summary>
public sealed class DialerTests
{
    private static readonly DnsEndPoint s_name = new("member.test", 1);

    private readonly FakeTimeProvider _time = new();
    private readonly Channel<Attempt> _attempts = Channel.CreateUnbounded<Attempt>();

    [Theory]
    [InlineData("::1 127.0.0.1")]
    [InlineData("0.0.0.0")]
    [InlineData("::")]
    [InlineData("::ffff:127.0.0.1")]
    public async Task The_dialer_reaches_a_server_that_listens_only_on_the_IPv4_loopback_address(string addresses)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var dialer = new Dialer { Lookup = (_, _) => Task.FromResult(Parse(addresses)) };
        using Socket socket =
            await dialer.ConnectAsync(new DnsEndPoint(s_name.Host, ((IPEndPoint)listener.LocalEndpoint).Port), default);
        Assert.Equal(listener.LocalEndpoint, socket.RemoteEndPoint);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_slow_attempt_is_raced_by_the_next_address_and_the_loser_is_closed(int winner)
    {
        Task<Socket> dial = Scripted("127.0.0.1 127.0.0.2").ConnectAsync(s_name, default);
        Attempt first = await _attempts.Reader.ReadAsync();
        Assert.Equal(0, _attempts.Reader.Count);
        _time.Advance(Dialer.AttemptDelay);
        Attempt[] both = [first, await _attempts.Reader.ReadAsync()];
        both[winner].Outcome.SetResult();
        using Socket socket = await dial;
        Assert.Same(both[winner].Socket, socket);
        Assert.True(both[1 - winner].Socket.SafeHandle.IsClosed);
    }

    [Theory]
    [InlineData(SocketError.NetworkUnreachable, SocketError.ConnectionRefused)]
    [InlineData(SocketError.ConnectionRefused, SocketError.NetworkUnreachable)]
    public async Task A_refusal_is_reported_rather_than_an_address_without_a_route(SocketError first, SocketError second)
    {
        Task<Socket> dial = Scripted("127.0.0.1 127.0.0.2").ConnectAsync(s_name, default);
        (await _attempts.Reader.ReadAsync()).Outcome.SetException(new SocketException((int)first));
        (await _attempts.Reader.ReadAsync()).Outcome.SetException(new SocketException((int)second));
        Assert.Equal(SocketError.ConnectionRefused, (await Assert.ThrowsAsync<SocketException>(() => dial)).SocketErrorCode);
    }

    [Fact]
    public async Task A_cancelled_dial_closes_its_socket_and_tries_no_other_address()
    {
        using var cancellation = new CancellationTokenSource();
        Task<Socket> dial = Scripted("127.0.0.1 127.0.0.2").ConnectAsync(s_name, cancellation.Token);
        Attempt first = await _attempts.Reader.ReadAsync();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => dial);
        Assert.Equal((true, 0), (first.Socket.SafeHandle.IsClosed, _attempts.Reader.Count));
    }

    [Fact]
    public void Address_families_alternate_beginning_with_the_preferred_one() => Assert.Equal(
        Parse("::1 127.0.0.1 ::2 127.0.0.2 ::3"), Dialer.Interleave(Parse("::1 ::2 ::3 127.0.0.1 127.0.0.2")));

    private static IPAddress[] Parse(string addresses) => [.. addresses.Split(' ').Select(IPAddress.Parse)];

    private Dialer Scripted(string addresses) => new()
    {
        Time = _time,
        Lookup = (_, _) => Task.FromResult(Parse(addresses)),
        Attempt = (socket, _, cancellation) =>
        {
            var attempt = new Attempt(socket, new TaskCompletionSource());
            _attempts.Writer.TryWrite(attempt);
            return attempt.Outcome.Task.WaitAsync(cancellation);
        },
    };

    private sealed record Attempt(Socket Socket, TaskCompletionSource Outcome);
}
