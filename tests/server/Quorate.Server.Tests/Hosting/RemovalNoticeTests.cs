using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using Quorate.Replication.Membership;
using Quorate.Server.Hosting;
using Quorate.Server.Peers;
using static Quorate.Server.Tests.Api.Calls;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Hosting;

public sealed class RemovalNoticeTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-notice-");
    private readonly HttpClient _http = new();

    public void Dispose()
    {
        _http.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [LinuxOnly]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_sends_its_clients_away_at_the_notice_and_takes_them_back_if_it_stays(bool isWithdrawn)
    {
        await using EtcdServer server = await StartAsync();
        Assert.Equal(HttpStatusCode.PreconditionFailed, await NotifyAsync(server, HttpMethod.Put, server.Member.Id + 1));
        using GrpcChannel before = GrpcChannel.ForAddress(server.ClientUrls[0]);
        IAsyncStreamReader<WatchResponse> watch = await WatchAsync(before);

        await NotifyAsync(server, HttpMethod.Put, server.Member.Id);

        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => watch.MoveNext())).StatusCode);
        await (isWithdrawn ? NotifyAsync(server, HttpMethod.Delete, server.Member.Id) : Task.CompletedTask);
        await Eventually.HoldsAsync(async () =>
            await Record.ExceptionAsync(() => _http.GetStringAsync($"{server.ClientUrls[0]}/readyz")) is null);
        using GrpcChannel after = GrpcChannel.ForAddress(server.ClientUrls[0]);
        watch = await WatchAsync(after);
        await new KV.KVClient(after).PutAsync(new PutRequest { Key = Bytes("a") });
        Assert.True(await watch.MoveNext());
        Assert.Single(watch.Current.Events);
    }

    [Fact]
    [LinuxOnly]
    public async Task A_removed_member_that_waits_for_a_majority_is_alive_but_not_ready_and_frees_its_port_at_the_end()
    {
        await using EtcdServer server = await StartAsync();
        using var absent = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        absent.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        using GrpcChannel channel = GrpcChannel.ForAddress(server.ClientUrls[0]);
        IAsyncStreamReader<WatchResponse> watch = await WatchAsync(channel);

        ((Member)server.Member).Retire([new ClusterMember(9, [$"http://{absent.LocalEndPoint}"], "b", [], false)]);

        await Assert.ThrowsAsync<RpcException>(() => watch.MoveNext());
        await Eventually.HoldsAsync(async () =>
            await Record.ExceptionAsync(() => _http.GetStringAsync($"{server.ClientUrls[0]}/livez")) is null);
        using HttpResponseMessage ready = await _http.GetAsync($"{server.ClientUrls[0]}/readyz");
        Assert.Equal((HttpStatusCode.ServiceUnavailable, "this member was removed from its cluster\n"),
            (ready.StatusCode, await ready.Content.ReadAsStringAsync()));
        var url = new Uri(server.ClientUrls[0]);
        using (var grpc = new TcpClient(url.Host, url.Port))
        {
            // The port closes the connection without a frame, which gRPC clients report as UNAVAILABLE.
            await grpc.GetStream().WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray());
            Assert.Equal(0, await grpc.GetStream().ReadAsync(new byte[1]));
        }

        await server.StopAsync();
        using var late = new TcpClient();
        await Assert.ThrowsAsync<SocketException>(() => late.ConnectAsync(url.Host, url.Port));
    }

    /// <summary>The member listens on another address than 127.0.0.1, where no other test can take its port meanwhile.</summary>
    private Task<EtcdServer> StartAsync() => EtcdServer.StartAsync(new EtcdServerOptions
    {
        DataDirectory = _directory.FullName,
        ListenClientUrls = ["http://127.0.0.98:0"],
        ListenPeerUrls = ["http://127.0.0.1:0"],
        Flags = { ["unsafe-no-fsync"] = "true" },
    });

    private static async Task<IAsyncStreamReader<WatchResponse>> WatchAsync(GrpcChannel channel)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call =
            new Watch.WatchClient(channel).Watch(deadline: DateTime.UtcNow.AddMinutes(1));
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Bytes("a") } });
        Assert.True(await call.ResponseStream.MoveNext());
        return call.ResponseStream;
    }

    private async Task<HttpStatusCode> NotifyAsync(EtcdServer server, HttpMethod method, ulong id)
    {
        using var request = new HttpRequestMessage(method, server.PeerUrls[0] + PeerEndpoints.RemovalPath)
        {
            Headers = { { PeerHeaders.RaftTo, $"{id:x}" }, { PeerHeaders.ClusterId, $"{server.Member.ClusterId:x}" } },
        };
        using HttpResponseMessage response = await _http.SendAsync(request);
        return response.StatusCode;
    }
}
