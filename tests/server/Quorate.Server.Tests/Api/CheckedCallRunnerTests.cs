using System.Net;
using System.Net.Sockets;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>The rules for leaders, learners and shutdown hold for every method (spec 02 §12).</summary>
public sealed class CheckedCallRunnerTests
{
    private static readonly string[] s_paths = [.. RpcMethod.All.Values.SelectMany(method => method.Paths)];
    private static readonly (int, string) s_noLeader = (14, "etcdserver: no leader");

    [Fact]
    public async Task Every_call_that_requires_a_leader_is_unavailable_without_one()
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        cluster[0].IsConnected = false;
        cluster.Until(() => cluster[0].Running.LeaderId == 0);
        var services = new VirtualServices(cluster[0]);

        await Assert.AllAsync(s_paths,
            async path => Assert.Equal(s_noLeader, await services.CallAsync(path, new Empty(), ("hasleader", "true"))));
    }

    [Fact]
    public async Task A_learner_responds_to_every_call_as_a_follower_does()
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => machine != cluster.Leader), learner = cluster.AddMachine("d");
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([learner.PeerUrl], isLearner: true, CancellationToken.None));
        learner.Start(joins: true);
        cluster.Until(() => learner.Running.IsReady);
        VirtualServices ofFollower = new(follower), ofLearner = new(learner);

        // Only the first compaction succeeds.
        Assert.Equal((0, ""), await CallAsync(ofLearner, "/v3/kv/compaction"));
        foreach (string path in RpcMethod.All.Values.Where(method => !method.IsLongLived).SelectMany(method => method.Paths))
        {
            Assert.Equal((path, await CallAsync(ofFollower, path)), (path, await CallAsync(ofLearner, path)));
        }

        // Some calls work on other threads, as when they hash a password, so no limit in virtual time is long enough for them.
        async Task<(int, string)> CallAsync(VirtualServices services, string path)
        {
            Task<(int, string)> call = services.CallAsync(path, new Empty());
            await Eventually.HoldsAsync(() =>
            {
                cluster.RunFor(TimeSpan.FromMilliseconds(50));
                return call.IsCompleted;
            });
            return await call;
        }
    }

    [Fact]
    public async Task Idle_streams_end_when_the_leader_is_lost_only_if_they_require_one()
    {
        await using TestServer server = await TestServer.StartAsync(options => options with
        {
            HeartbeatInterval = TimeSpan.FromMilliseconds(10),
            ElectionTimeout = TimeSpan.FromMilliseconds(100),
        });
        server.Keys.Put(new PutRequest { Key = Bytes("e/1") });
        var options = new CallOptions(With("hasleader", "true"), DateTime.UtcNow.AddMinutes(1));
        var elections = new Election.ElectionClient(server.Channel);
        using AsyncServerStreamingCall<LeaderResponse> observer = elections.Observe(new() { Name = Bytes("e") }, options),
            patient = elections.Observe(new() { Name = Bytes("e") });
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewals =
            new Lease.LeaseClient(server.Channel).LeaseKeepAlive(options);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(server.Channel).Watch(options);
        await renewals.RequestStream.WriteAsync(new() { ID = 1 });
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("a") } });
        IAsyncStreamReader<object>[] streams = [observer.ResponseStream, renewals.ResponseStream, watch.ResponseStream];
        await Task.WhenAll(streams.Append(patient.ResponseStream).Select(stream => stream.MoveNext()));
        Task<bool> waiting = patient.ResponseStream.MoveNext();

        // A second voter that never responds takes the quorum away.
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        await server.Member.AddMemberAsync([$"http://{silent.LocalEndpoint}"], isLearner: false, CancellationToken.None);

        await Assert.AllAsync(streams, async stream => Assert.Equal(s_noLeader, await FailureAsync(stream.MoveNext)));
        Assert.False(waiting.IsCompleted);
    }

    [Theory]
    [InlineData("/v3/lock/lock")]
    [InlineData("/v3/election/campaign")]
    [InlineData("/v3/election/observe")]
    [InlineData("/v3/watch")]
    public async Task A_stopping_server_ends_an_endless_JSON_call_as_unavailable_and_leaves_only_the_holders_key(string path)
    {
        await using TestServer server = await TestServer.StartAsync();
        new Protocol.Locks.Lock.LockClient(server.Channel).Lock(new LockRequest { Name = Bytes("a") });
        using var request = new StringContent("""{"name":"YQ==","create_request":{"key":"YQ=="}}""");
        Task<HttpResponseMessage> call = server.Http.PostAsync(path, request);
        await Eventually.HoldsAsync(() => server.Member.Watches.WatcherCount > 0);

        server.Context.NoteStopping();

        using HttpResponseMessage response = await call;
        Assert.Contains("\"code\":14,\"message\":\"etcdserver: server stopped\"", await response.Content.ReadAsStringAsync());
        Assert.Equal(1, server.Member.Keyspace.KeyCount);
        await Eventually.HoldsAsync(() => server.Context.EndlessCalls == 0);
    }
}
