using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using Quorate.Http.Http2;
using Quorate.Http.Listening;
using Quorate.Protocol.Transport;

namespace Quorate.Http.Tests;

/// <summary>Protocol detection, listening addresses and connection limits.</summary>
public sealed class ListeningTests
{
    [Theory]
    [InlineData("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "Http2")]
    [InlineData("GET / HTTP/1.1\r\nHost: a\r\n", "Http1")]
    [InlineData("POST /v3/kv/range HT", "Http1")]
    [InlineData("\x16\x03\x01", "Tls")]
    [InlineData("INVALID CONNECTION PREFACE\r\n\r\n", null)]
    public void The_first_bytes_of_a_connection_identify_it_as_HTTP1_HTTP2_or_TLS(string first, string? side) =>
        Assert.Equal(side, ProtocolDetector.SideOf(Encoding.Latin1.GetBytes(first))?.ToString());

    [Theory]
    [InlineData("http://0.0.0.0:0")]
    [InlineData("http://:0")]
    [InlineData("http://[::]:0")]
    public async Task A_listener_on_a_wildcard_address_accepts_both_IPv4_and_IPv6_connections(string url)
    {
        using var sockets = new BoundSockets(reusesPort: false);
        sockets.Bind([EtcdUrl.Parse(url)]);
        using Socket listener = sockets.Detach(BoundSockets.PlaceOf(EtcdUrl.Parse(sockets.DequeueChosenPorts().Single().Bound)));
        int port = ((IPEndPoint)listener.LocalEndPoint!).Port;
        IPAddress[] addresses = HasIPv6Loopback() ? [IPAddress.Loopback, IPAddress.IPv6Loopback] : [IPAddress.Loopback];
        foreach (IPAddress address in addresses)
        {
            using var client = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await client.ConnectAsync(address, port, TestContext.Current.CancellationToken);
            using Socket accepted = await listener.AcceptAsync(TestContext.Current.CancellationToken);
            Assert.Equal(address, ((IPEndPoint)BoundSockets.Plain(accepted.RemoteEndPoint)!).Address);
        }
    }

    /// <summary>The duplicate descriptor stands for the one that a child process has between its fork and its exec.</summary>
    [Fact]
    [LinuxOnly]
    public void A_closed_listener_frees_its_port_while_a_child_process_still_has_its_descriptor()
    {
        using var sockets = new BoundSockets(reusesPort: false);
        sockets.Bind([EtcdUrl.Parse("http://127.0.0.1:0")]);
        Socket listener = sockets.Borrow(BoundSockets.PlaceOf(EtcdUrl.Parse(sockets.DequeueChosenPorts().Single().Bound)));
        using var inherited = new Socket(new SafeSocketHandle(dup((int)listener.Handle), ownsHandle: true));
        Assert.Equal(1, IsListening());

        sockets.Dispose();

        Assert.Equal(0, IsListening());

        int IsListening() => (int)inherited.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.AcceptConnection)!;
    }

    [Fact]
    public void Zero_and_extreme_values_of_the_max_streams_and_keepalive_flags_are_treated_as_in_etcd()
    {
        TimeSpan half = TimeSpan.FromSeconds(0.5), second = TimeSpan.FromSeconds(1);
        Assert.Equal((int.MaxValue, second, half), Of(Http2Limits.Of(0, default, half, half)));
        Assert.Equal((7, TimeSpan.MaxValue, TimeSpan.MaxValue), Of(Http2Limits.Of(7, default, TimeSpan.Zero, half)));
        Assert.Equal((int.MaxValue, TimeSpan.MaxValue, TimeSpan.MaxValue),
            Of(Http2Limits.Of(uint.MaxValue, default, second, TimeSpan.Zero)));

        static (int, TimeSpan, TimeSpan) Of(Http2Limits limits) =>
            (limits.MaxStreams, limits.KeepAliveInterval, limits.KeepAliveTimeout);
    }

    [DllImport("libc")]
    private static extern int dup(int descriptor);

    /// <summary>Where sysctl has switched IPv6 off, its sockets can still be created, but no interface has an address.</summary>
    private static bool HasIPv6Loopback() => Socket.OSSupportsIPv6 && NetworkInterface.GetAllNetworkInterfaces()
        .SelectMany(each => each.GetIPProperties().UnicastAddresses).Any(each => each.Address.Equals(IPAddress.IPv6Loopback));
}
