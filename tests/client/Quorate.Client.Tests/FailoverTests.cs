using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests calls when members are unreachable or a connection is lost during the call.</summary>
public sealed class FailoverTests
{
    [Fact]
    [NotUnderWine]
    public async Task A_put_fails_over_when_the_first_endpoint_is_a_missing_Unix_socket()
    {
        var keys = new Keys(losesConnection: false);
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using EtcdClient client = Connect("unix:/nowhere/at/all", server.Endpoint);
        Assert.Equal(7, await client.PutAsync("k", "v"));
        Assert.Equal(8, await client.PutAsync("k", "v"));
        Assert.Equal(2, keys.Puts);
    }

    [Fact]
    public async Task A_put_fails_over_when_the_connection_is_refused()
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var keys = new Keys(losesConnection: false);
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using EtcdClient client = Connect($"http://{closed.LocalEndPoint}", server.Endpoint);
        Assert.Equal(7, await client.PutAsync("k", "v"));
        Assert.Equal(1, keys.Puts);
    }

    /// <summary>A listener whose backlog is full does not answer new connections, like a host that is down.</summary>
    [Fact]
    public async Task A_put_fails_over_when_connecting_times_out()
    {
        using var silent = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        silent.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        silent.Listen(0);
        var endpoint = (IPEndPoint)silent.LocalEndPoint!;
        Socket[] queued = [.. Enumerable.Range(0, 4)
            .Select(_ => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp))];
        try
        {
            foreach (Socket each in queued)
            {
                _ = each.ConnectAsync(endpoint);
            }

            var keys = new Keys(losesConnection: false);
            await using FakeServer server = await FakeServer.StartAsync(keys);
            await using EtcdClient client = new(new EtcdClientOptions
            {
                Endpoints = [$"http://{endpoint}", server.Endpoint],
                ConnectTimeout = TimeSpan.FromMilliseconds(300),
                CallTimeout = TimeSpan.FromSeconds(60),
            });
            Assert.Equal(7, await client.PutAsync("k", "v"));
            Assert.Equal(1, keys.Puts);
        }
        finally
        {
            Array.ForEach(queued, each => each.Dispose());
        }
    }

    [Fact]
    public async Task A_put_is_not_retried_after_it_loses_its_connection()
    {
        var losing = new Keys(losesConnection: true);
        var other = new Keys(losesConnection: false);
        await using FakeServer first = await FakeServer.StartAsync(losing);
        await using FakeServer second = await FakeServer.StartAsync(other);
        await using EtcdClient client = Connect(first.Endpoint, second.Endpoint);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.StartsWith("the connection was lost, and the request may have been done: ", error.Detail);
        Assert.Equal((StatusCode.Unavailable, true, true), (error.Code, error.IsTransient, error.MayHaveHappened));
        Assert.NotNull(error.InnerException);
        Assert.Equal((1, 0), (losing.Puts, other.Puts));
    }

    [Fact]
    [NotUnderWine]
    public async Task A_call_fails_with_a_transient_error_when_no_member_is_reachable()
    {
        await using EtcdClient client = Connect("unix:/nowhere/at/all");
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.StartsWith("no member can be reached: ", error.Detail);
        Assert.Equal((true, false), (error.IsTransient, error.MayHaveHappened));
        Assert.IsType<System.Net.Sockets.SocketException>(error.GetBaseException());
    }

    /// <summary>
    /// .NET reports a closed connection with one of several exception types. Each must become a transient EtcdException.
    /// </summary>
    [Fact]
    public async Task A_put_sets_MayHaveHappened_when_the_network_fails_before_the_response()
    {
        var slow = new SlowKeys();
        await using FakeServer server = await FakeServer.StartAsync(slow);
        await using var cut = new Relay(server.Endpoint);
        await using EtcdClient client = Connect(cut.Endpoint);
        Task<long> put = client.PutAsync("k", "v");
        await slow.WasAsked.Task;
        cut.Cut();
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => put);
        Assert.Equal((true, true), (error.IsTransient, error.MayHaveHappened));
    }

    [Fact]
    [NotUnderWine]
    public async Task A_timed_out_put_sets_MayHaveHappened_only_if_it_was_sent()
    {
        await using FakeServer server = await FakeServer.StartAsync(new SlowKeys());
        await using var sent = new EtcdClient(Patient.Options with
        {
            Endpoints = [server.Endpoint],
            CallTimeout = TimeSpan.FromSeconds(2)
        });
        await sent.Connection.Endpoints.NextAsync(new Deadline(sent.Options, null), default);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => sent.PutAsync("k", "v"));
        Assert.Equal((StatusCode.DeadlineExceeded, true), (error.Code, error.MayHaveHappened));
        await using var unsent = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = ["unix:/nowhere/at/all"],
            CallTimeout = TimeSpan.FromMilliseconds(300),
            WaitsForMember = true,
        });
        error = await Assert.ThrowsAsync<EtcdException>(() => unsent.PutAsync("k", "v"));
        Assert.False(error.MayHaveHappened);
    }

    [Fact]
    public async Task A_put_is_retried_while_a_new_cluster_has_no_cluster_version()
    {
        const int Refusals = 5;
        var keys = new Keys(losesConnection: false) { Failure = EtcdErrors.NotCapable, FailuresLeft = Refusals };
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using EtcdClient client = Connect(server.Endpoint);
        await client.PutAsync("k", "v");
        Assert.Equal(Refusals + 1, keys.Puts);
    }

    [Fact]
    public async Task A_read_that_loses_its_connection_is_retried_at_another_member()
    {
        var losing = new Keys(losesConnection: true);
        var other = new Keys(losesConnection: false);
        await using FakeServer first = await FakeServer.StartAsync(losing);
        await using FakeServer second = await FakeServer.StartAsync(other);
        await using EtcdClient client = Connect(first.Endpoint, second.Endpoint);
        Assert.Equal(0, await client.CountAsync("k"));
        Assert.Equal((1, 1), (losing.Ranges, other.Ranges));
    }

    [Fact]
    public async Task The_client_reports_an_etcd_error_with_its_original_status_code_and_message()
    {
        var keys = new Keys(losesConnection: false) { Failure = EtcdErrors.NoSpace };
        await using FakeServer server = await FakeServer.StartAsync(keys);
        await using EtcdClient client = Connect(server.Endpoint);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal((StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded"), (error.Code, error.Detail));
        Assert.Equal(EtcdErrorKind.NoSpace, error.Kind);
        Assert.Equal((false, true), (error.IsTransient, error.MayHaveHappened));
        Assert.Equal(1, keys.Puts);
    }

    private static EtcdClient Connect(params string[] endpoints) => new(BalancingTests.InOrder(endpoints));

    private sealed class SlowKeys : KV.KVBase
    {
        public TaskCompletionSource WasAsked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            WasAsked.TrySetResult();
            await Task.Delay(Timeout.Infinite, context.CancellationToken);
            return new PutResponse();
        }
    }

    private sealed class Keys(bool losesConnection) : KV.KVBase
    {
        public int Puts { get; private set; }

        public int Ranges { get; private set; }

        public EtcdException? Failure { get; init; }

        public int FailuresLeft { get; set; } = int.MaxValue;

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            Puts++;
            Lose(context);
            return Task.FromResult(new PutResponse { Header = new ResponseHeader { Revision = 6 + Puts } });
        }

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            Ranges++;
            Lose(context);
            return Task.FromResult(new RangeResponse { Header = new ResponseHeader { Revision = 6 } });
        }

        private void Lose(ServerCallContext context)
        {
            if (Failure is { } failure && FailuresLeft-- > 0)
            {
                throw new RpcException(new Status(failure.Code, failure.Message));
            }

            if (losesConnection)
            {
                context.GetHttpContext()
                    .Features.Get<Microsoft.AspNetCore.Connections.Features.IConnectionLifetimeFeature>()?.Abort();
                context.GetHttpContext().Abort();
            }
        }
    }
}
