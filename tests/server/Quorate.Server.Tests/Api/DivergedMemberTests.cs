using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Health;
using Quorate.Protocol.Locks;
using Quorate.Server.Tests.Api.Errors;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>What clients and monitoring see of a member whose keys differ from those of a majority.</summary>
public sealed class DivergedMemberTests
{
    private const string Reason = "the difference began at revision 7";

    private static readonly (int Code, string Text) s_refusal =
        ((int)StatusCode.Unavailable, $"etcdserver: member has diverged: {Reason}");

    [Fact]
    public async Task A_member_with_diverged_data_serves_only_diagnostic_calls_such_as_Status_and_HashKV()
    {
        await using TestServer server = await TestServer.StartAsync();
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        server.Member.Divergence.StopServing(Reason);

        RpcException put = Assert.Throws<RpcException>(() => server.Keys.Put(new PutRequest { Key = Bytes("a") }));
        Assert.Equal(s_refusal, ((int)put.StatusCode, put.Status.Detail));
        Assert.Equal(EtcdErrorKind.MemberDiverged, EtcdErrors.KindOf(put.Status.Detail));
        Assert.Equal(s_refusal, Failure(() => server.Keys.Range(new RangeRequest { Key = Bytes("a"), Serializable = true })));
        Assert.Equal(s_refusal, await FailureAsync(() => maintenance.Snapshot(new SnapshotRequest()).ResponseStream.MoveNext()));

        Assert.Equal([Reason], maintenance.Status(new StatusRequest()).Errors);
        Assert.Equal(1, maintenance.HashKV(new HashKVRequest()).Header.Revision);
        Assert.Single(new Cluster.ClusterClient(server.Channel).MemberList(new MemberListRequest()).Members);
        ErrorRows.Check([put.Status.Detail[..put.Status.Detail.LastIndexOf(':')]]);
    }

    [Fact]
    public async Task A_member_ends_its_open_client_calls_when_its_data_diverges_from_the_cluster()
    {
        await using TestServer server = await TestServer.StartAsync();
        var leases = new Lease.LeaseClient(server.Channel);
        var locks = new Protocol.Locks.Lock.LockClient(server.Channel);
        leases.LeaseGrant(new LeaseGrantRequest { ID = 1, TTL = 1000 });
        leases.LeaseGrant(new LeaseGrantRequest { ID = 2, TTL = 1000 });
        locks.Lock(new LockRequest { Name = Bytes("lock"), Lease = 1 });
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(server.Channel).Watch();

        // The waiter removes its key when it fails, which may be before the watch has ended.
        var puts = new WatchCreateRequest { Key = Bytes("lock/2"), Filters = { WatchCreateRequest.Types.FilterType.Nodelete } };
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = puts });
        await watch.ResponseStream.MoveNext();
        using AsyncUnaryCall<LockResponse> waiter = locks.LockAsync(new LockRequest { Name = Bytes("lock"), Lease = 2 });
        await watch.ResponseStream.MoveNext();
        using AsyncServerStreamingCall<LeaderResponse> observer =
            new Election.ElectionClient(server.Channel).Observe(new LeaderRequest { Name = Bytes("lock") });
        await observer.ResponseStream.MoveNext();
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewals = leases.LeaseKeepAlive();
        await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 });
        await renewals.ResponseStream.MoveNext();

        server.Member.Divergence.StopServing(Reason);

        Assert.Equal(s_refusal, await FailureAsync(() => watch.ResponseStream.MoveNext()));
        Assert.Equal(s_refusal, await FailureAsync(() => waiter.ResponseAsync));
        Assert.Equal(s_refusal, await FailureAsync(() => observer.ResponseStream.MoveNext()));
        Assert.Equal(s_refusal, await FailureAsync(() => renewals.ResponseStream.MoveNext()));
    }

    [Fact]
    public async Task A_member_with_diverged_data_passes_the_livez_check_but_fails_the_readyz_and_health_checks()
    {
        await using TestServer server = await TestServer.StartAsync();
        using AsyncServerStreamingCall<HealthCheckResponse> health =
            new Health.HealthClient(server.Channel).Watch(new HealthCheckRequest());
        await health.ResponseStream.MoveNext();
        Assert.Contains("\nquorate_diverged 0\n", await server.Http.GetStringAsync("/metrics"), StringComparison.Ordinal);

        server.Member.Divergence.StopServing(Reason);

        await health.ResponseStream.MoveNext();
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, health.ResponseStream.Current.Status);
        Assert.Equal((200, "ok\n"), await GetAsync(server, "/livez"));
        Assert.Equal((503, "{\"health\":\"false\",\"reason\":\"DIVERGED\"}\n"), await GetAsync(server, "/health"));
        Assert.Equal((503, $"[-]data_corruption failed: {Reason}\n\n"), await GetAsync(server, "/readyz/data_corruption"));
        Assert.Contains("\nquorate_diverged 1\n", await server.Http.GetStringAsync("/metrics"), StringComparison.Ordinal);
    }

    private static async Task<(int Status, string Body)> GetAsync(TestServer server, string path)
    {
        using HttpResponseMessage response = await server.Http.GetAsync(path);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
