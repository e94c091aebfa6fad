using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class IncomingStreamTests
{
    [Theory]
    [InlineData(4, true)]
    [InlineData(5, false)]
    public async Task The_read_timeout_begins_after_the_handshake(int silentSeconds, bool opens)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var time = new FakeTimeProvider();
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint, cancellation);
        using Socket peer = await listener.AcceptSocketAsync(cancellation);
        using var settings = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectTimeout = TimeSpan.FromHours(1),
            ConnectCallback = (_, _) =>
            {
                time.Advance(TimeSpan.FromSeconds(9));
                return new(client.GetStream());
            },
        };
        using var stream = new IncomingStream(settings, TimeSpan.FromSeconds(5), time, cancellation);
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{listener.LocalEndpoint}/");

        Task opening = stream.OpenAsync(request);
        Assert.NotEqual(0, await peer.ReceiveAsync(new byte[1024], cancellation));
        time.Advance(TimeSpan.FromSeconds(silentSeconds));
        if (opens)
        {
            await peer.SendAsync("HTTP/1.1 200 OK\r\n\r\n"u8.ToArray(), cancellation);
        }

        Assert.Equal(opens, await Record.ExceptionAsync(() => opening) is null);
    }
}
