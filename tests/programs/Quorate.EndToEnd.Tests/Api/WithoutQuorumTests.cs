using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>The responses of a member that has lost its quorum, and of a learner (spec 02 §8, §12, 03 §3.5).</summary>
public sealed class WithoutQuorumTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("a");

    /// <summary>Requests that need a quorum must fail with the same errors as in etcd.</summary>
    [Fact]
    public async Task A_member_without_a_quorum_serves_only_non_linearizable_reads()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember last = cluster.Members[0];
        using var calls = new Connection(last);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            calls.Watches.Watch(new Grpc.Core.Metadata { { "hasleader", "true" } });
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } });
        Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None));
        await cluster.Members[1].KillAsync();
        await cluster.Members[2].KillAsync();
        await Eventually.HoldsAsync(async () => (await calls.Maintenance.StatusAsync(new StatusRequest())).Leader == 0,
            () => "it still has a leader");
        StatusResponse status = await calls.Maintenance.StatusAsync(new StatusRequest());
        Assert.Equal(["etcdserver: no leader"], status.Errors);

        // Send the requests concurrently, because several of them block for the whole request timeout.
        using var http = new HttpClient { BaseAddress = new Uri(last.Host.ClientUrl) };
        Task<HttpResponseMessage> probing = http.GetAsync("/readyz");
        var leader = new CallOptions(new Grpc.Core.Metadata { { "hasleader", "true" } });
        Task<(int, string)>[] outcomes =
        [
            Outcome(calls.Kv.PutAsync(new PutRequest { Key = s_key })),
            Outcome(calls.Kv.RangeAsync(new RangeRequest { Key = s_key })),
            Outcome(calls.Kv.RangeAsync(new RangeRequest { Key = s_key }, leader)),
            Outcome(calls.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 10 })),
            Outcome(calls.Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 1 })),
            Outcome(calls.Cluster.MemberListAsync(new MemberListRequest { Linearizable = true })),
            Outcome(calls.Cluster.MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } })),
            Outcome(calls.Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = 1 })),
            Outcome(calls.Kv.RangeAsync(new RangeRequest { Key = s_key, Serializable = true })),
            Outcome(calls.Kv.TxnAsync(new TxnRequest())),
            Outcome(calls.Leases.LeaseLeasesAsync(new LeaseLeasesRequest())),
            Outcome(calls.Cluster.MemberListAsync(new MemberListRequest())),
        ];
        Assert.Equal(
        [
            (4, "context deadline exceeded"),
            (14, "etcdserver: request timed out"),
            (14, "etcdserver: no leader"),
            (4, "context deadline exceeded"),
            (14, "etcdserver: no leader"),
            (14, "etcdserver: request timed out"),
            (14, "etcdserver: unhealthy cluster"),
            (9, "etcdserver: not leader"),
            (0, ""),
            (0, ""),
            (0, ""),
            (0, ""),
        ], await Task.WhenAll(outcomes));
        RpcException ended = await Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal((StatusCode.Unavailable, "etcdserver: no leader"), (ended.StatusCode, ended.Status.Detail));
        Command typed = await Ctl.To(last).TryAsync("watch", "a");
        Assert.Equal(5, typed.ExitCode);
        Assert.EndsWith("watch was canceled (etcdserver: no leader)\nError: watch is canceled by the server\n", typed.Error,
            StringComparison.Ordinal);

        using HttpResponseMessage health = await http.GetAsync("/health");
        Assert.Equal((HttpStatusCode.ServiceUnavailable, "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n"),
            (health.StatusCode, await health.Content.ReadAsStringAsync()));
        using HttpResponseMessage ready = await probing;
        Assert.Contains("[-]linearizable_read failed: etcdserver: request timed out\n", await ready.Content.ReadAsStringAsync());
    }

    /// <summary>etcd's learner refuses these calls. What tells operators that it is a learner is as in etcd.</summary>
    [Fact]
    public async Task A_learner_serves_writes_and_linearizable_reads_but_is_not_ready()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        using var calls = new Connection(cluster.Members[0]);
        await calls.Kv.PutAsync(new PutRequest { Key = s_key, Value = s_key });
        var learner = new ClusterMember("learner", Host.Loopback(), Programs.Etcd);
        cluster.Members.Add(learner);
        ulong id = (await calls.Cluster.MemberAddAsync(
            new MemberAddRequest { PeerURLs = { learner.Host.PeerUrl }, IsLearner = true })).Member.ID;
        learner.Start(cluster.InitialCluster, "existing");
        using var its = new Connection(learner);
        await cluster.HealthyAsync();
        long written = (await its.Kv.PutAsync(new PutRequest { Key = s_key })).Header.Revision;
        Assert.Equal(written, (await calls.Kv.RangeAsync(new RangeRequest { Key = s_key })).Kvs[0].ModRevision);
        written = (await calls.Kv.PutAsync(new PutRequest { Key = s_key })).Header.Revision;
        Assert.Equal(written, (await its.Kv.RangeAsync(new RangeRequest { Key = s_key })).Kvs[0].ModRevision);
        MemberListResponse list = await its.Cluster.MemberListAsync(new MemberListRequest { Linearizable = true });
        Assert.Equal(id, Assert.Single(list.Members, member => member.IsLearner).ID);
        Assert.True((await its.Maintenance.StatusAsync(new StatusRequest())).IsLearner);
        using AsyncServerStreamingCall<SnapshotResponse> snapshot = its.Maintenance.Snapshot(new SnapshotRequest());
        Assert.True(await snapshot.ResponseStream.MoveNext(CancellationToken.None));
        using var http = new HttpClient { BaseAddress = new Uri(learner.Host.ClientUrl) };
        Assert.Equal("{\"health\":\"true\",\"reason\":\"\"}", await http.GetStringAsync("/health"));
        Assert.Contains("\netcd_server_is_learner 1\n", await http.GetStringAsync("/metrics"));
        using HttpResponseMessage ready = await http.GetAsync("/readyz");
        Assert.Contains("[-]non_learner failed: not supported for learner\n", await ready.Content.ReadAsStringAsync());

        (int, string) outcome = default;
        await Eventually.HoldsAsync(async () =>
            {
                outcome = await Outcome(calls.Cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = id }));
                return outcome == (0, "");
            },
            () => $"not promoted: {outcome}");
        Assert.Equal(2, (await calls.Cluster.MemberListAsync(new MemberListRequest())).Members.Count(member =>
            !member.IsLearner));
        using var metrics = new HttpClient { BaseAddress = new Uri(cluster.Members[0].Host.ClientUrl) };
        Assert.Contains("etcd_server_learner_promote_successes 1\n", await metrics.GetStringAsync("/metrics"));
    }

    private static async Task<(int Code, string Text)> Outcome<T>(AsyncUnaryCall<T> call)
    {
        try
        {
            await call;
            return (0, "");
        }
        catch (RpcException error)
        {
            return ((int)error.StatusCode, error.Status.Detail);
        }
    }
}
