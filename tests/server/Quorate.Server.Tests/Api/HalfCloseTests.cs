using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using Quorate.Server.Tests.Security;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Clients that close their sending side, and continue to read.</summary>
public sealed class HalfCloseTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-half-close-");
    private readonly Place _place = Place.Find();
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromSeconds(60));
    private RunningServer _server = null!;
    private GrpcChannel _channel = null!;

    public async ValueTask InitializeAsync()
    {
        string address = $"{_place.Address}:{_place.ClientPort}";
        _server = await RunningServer.StartAsync(_directory.FullName, _place, "--auto-tls", "--peer-auto-tls",
            $"--listen-client-urls=http://{address},https://{address}");
        _channel = GrpcChannel.ForAddress($"http://{address}",
            new GrpcChannelOptions { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true });
    }

    public async ValueTask DisposeAsync()
    {
        _channel.Dispose();
        _limit.Dispose();
        await _server.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task A_stopping_member_ends_a_half_closed_watch_with_a_status()
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_channel).Watch();
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Bytes("k") } });
        await watch.RequestStream.CompleteAsync();
        Assert.True(await watch.ResponseStream.MoveNext(_limit.Token));
        await new KV.KVClient(_channel).PutAsync(new PutRequest { Key = Bytes("k") });
        Assert.True(await watch.ResponseStream.MoveNext(_limit.Token));

        await _server.DisposeAsync();

        RpcException error = await Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext(_limit.Token));
        Assert.Equal((StatusCode.Unavailable, "etcdserver: server stopped"), (error.StatusCode, error.Status.Detail));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_HTTP1_client_gets_its_whole_response(bool isTls)
    {
        ByteString value = ByteString.CopyFrom(new byte[1 << 20]);
        for (int key = 0; key < 6; key++)
        {
            await new KV.KVClient(_channel).PutAsync(new PutRequest { Key = Bytes($"{key}"), Value = value });
        }

        Assert.Contains("\"health\":\"true\"", await ExchangeAsync(isTls, "GET /health", "", readFirst: 0));
        Assert.EndsWith("\"count\":\"6\"}\r\n0\r\n\r\n",
            await ExchangeAsync(isTls, "POST /v3/kv/range", """{"key":"AA==","range_end":"AA=="}""", readFirst: 1));
    }

    /// <param name="readFirst">The bytes to read before the half-close.</param>
    private async Task<string> ExchangeAsync(bool isTls, string request, string body, int readFirst)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(_place.Address, _place.ClientPort, _limit.Token);
        await using Stream stream = isTls ? new SslStream(client.GetStream(), false, (_, _, _, _) => true) : client.GetStream();
        await ((stream as SslStream)?.AuthenticateAsClientAsync("localhost") ?? Task.CompletedTask);
        await stream.WriteAsync(
            Encoding.ASCII.GetBytes($"{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {body.Length}\r\n\r\n{body}"));
        await stream.ReadExactlyAsync(new byte[readFirst], _limit.Token);
        client.Client.Shutdown(SocketShutdown.Send);
        using var reader = new StreamReader(stream);
        return await reader.ReadToEndAsync(_limit.Token);
    }
}
