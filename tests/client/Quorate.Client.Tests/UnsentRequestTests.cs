using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Client.Connections;
using Quorate.Protocol.Health;

namespace Quorate.Client.Tests;

/// <summary>Failures before a request is sent, with the real exceptions of .NET and gRPC.</summary>
public sealed class UnsentRequestTests
{
    [Fact]
    public async Task A_connection_that_has_ended_before_its_first_request_counts_as_none()
    {
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, _) => new(Stream.Null) };
        using var channel = GrpcChannel.ForAddress("http://127.0.0.1:1", new GrpcChannelOptions { HttpHandler = handler });
        RpcException error =
            await Assert.ThrowsAsync<RpcException>(() => new Health.HealthClient(channel).CheckAsync(new()).ResponseAsync);
        Assert.True(CallFailure.FoundNoConnection(error), $"{error}");
    }

    [Fact]
    public async Task A_write_above_the_send_limit_has_not_happened()
    {
        await using FakeServer server = await FakeServer.StartAsync(new NoService());
        await using var client = new EtcdClient(Options(server.Endpoint) with { MaxSendBytes = 6 });
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "vv"));
        Assert.Equal((EtcdErrorKind.MessageIsTooLarge, false), (error.Kind, error.MayHaveHappened));
        Assert.Equal(StatusCode.Unimplemented, (await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"))).Code);
    }

    [Fact]
    public async Task A_server_that_ends_each_connection_with_a_protocol_error_gets_no_write()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var stop = new CancellationTokenSource();
        Task serving = RefuseAsync(listener, stop.Token);
        await using var client = new EtcdClient(Options($"http://{listener.LocalEndpoint}"));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal((StatusCode.Unavailable, false), (error.Code, error.MayHaveHappened));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => serving);
    }

    private static EtcdClientOptions Options(string endpoint) =>
        new() { Endpoints = [endpoint], CallTimeout = TimeSpan.FromMinutes(1), ConnectTimeout = TimeSpan.FromMinutes(1) };

    private static async Task RefuseAsync(TcpListener listener, CancellationToken stop)
    {
        while (true)
        {
            using TcpClient caller = await listener.AcceptTcpClientAsync(stop);
            NetworkStream stream = caller.GetStream();

            // More than the preface, so a request is in flight.
            await stream.ReadAtLeastAsync(new byte[100], 100, throwOnEndOfStream: false, stop);
            await stream.WriteAsync("HTTP/1.1 400 Bad Request\r\n\r\n"u8.ToArray(), stop);
            await stream.CopyToAsync(Stream.Null, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private sealed class NoService : Health.HealthBase;
}
