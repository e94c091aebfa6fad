using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api.Errors;

/// <summary>
/// Produces the errors in <see cref="ErrorRows"/> that need several members or a failure. The cluster runs in virtual time, so
/// each error occurs deterministically.
/// </summary>
public sealed class ClusterErrorTests
{
    private const string Put = "/v3/kv/put";
    private const string Range = "/v3/kv/range";
    private const string KeepAlive = "/v3/lease/keepalive";
    private const string LookUp = "/v3/lease/timetolive";
    private const string Add = "/v3/cluster/member/add";
    private const string Promote = "/v3/cluster/member/promote";
    private const string Move = "/v3/maintenance/transfer-leadership";

    /// <summary>After this time, the connections between members count as stable and membership changes are allowed.</summary>
    private static readonly TimeSpan s_untilHealthy = TimeSpan.FromSeconds(6);

    private static readonly PutRequest s_put = new() { Key = Bytes("a") };
    private static readonly RangeRequest s_range = new() { Key = Bytes("a") };

    [Fact]
    public void Only_downgrades_are_rejected_until_the_cluster_version_is_known()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster[1].CompatVersion = new Version(3, 5);
        cluster[0].Start();
        cluster[1].Start();
        const string Downgrade = "/v3/maintenance/downgrade", NotFound = "etcdserver: cluster version not found during downgrade";
        Check(cluster,
        [
            (9, NotFound, Call(cluster[0], Downgrade, new DowngradeRequest { Version = "3.6" })),
            (14, NotFound, Call(cluster[1], Downgrade, new DowngradeRequest { Version = "3.4" })),
        ]);

        Assert.Null(cluster[0].Running.Cluster.Version);
        Assert.Equal(0, cluster.Wait(Call(cluster[0], Range, s_range)).Code);
    }

    [Fact]
    public void An_isolated_follower_rejects_requests_that_need_a_leader()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember lone = cluster.Machines.First(machine => !machine.Running.IsLeader);
        lone.IsConnected = false;
        cluster.Until(() => lone.Running.LeaderId == 0);
        Task<(int, string)> late = Call(lone, Range, s_range);
        Check(cluster,
        [
            (14, "etcdserver: no leader", Call(lone, Range, s_range, ("hasleader", "true"))),
            (14, "etcdserver: no leader", Call(lone, LookUp, new LeaseTimeToLiveRequest { ID = 1 })),
            (9, "etcdserver: not leader", Call(lone, Move, new MoveLeaderRequest { TargetID = 1 })),
            (14, "etcdserver: unhealthy cluster", Call(lone, Add,
                new MemberAddRequest { PeerURLs = { "http://10.0.0.9:2380" } })),
            (14, "etcdserver: request timed out", late),
        ]);
    }

    [Fact]
    public void A_stopping_member_fails_pending_and_new_requests()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => !machine.Running.IsLeader);
        follower.IsConnected = false;
        Task<(int, string)>[] calls = [Call(follower, Range, s_range), Call(follower, Put, s_put)];
        cluster.Wait(follower.Running.StopAsync());
        Check(cluster, [.. calls.Append(Call(follower, Range, s_range))
            .Select(call => (14, "etcdserver: server stopped", call))]);
    }

    [Fact]
    public void An_isolated_leader_does_not_renew_leases()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader;
        leader.IsConnected = false;
        Check(cluster, [(14, "etcdserver: request timed out", Call(leader, KeepAlive, new LeaseKeepAliveRequest { ID = 1 }))]);
    }

    /// <summary>Until all three members have started, the cluster version does not reveal the old one.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void Setting_a_pre_hashed_password_is_rejected_in_a_cluster_with_etcd_3_4_members(int started)
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster[0].CompatVersion = new Version(3, 5);
        cluster[1].CompatVersion = cluster[2].CompatVersion = new Version(3, 4);
        cluster.Machines[..started].ForEach(machine => machine.Start());
        cluster.Until(() => cluster[0].Running is { IsReady: true, Cluster.Version: not null });
        cluster.Wait(Call(cluster[0], "/v3/auth/user/add", new AuthUserAddRequest { Name = "u", Password = "one" }));

        Assert.Equal("etcdserver: not capable", cluster.Wait(Call(cluster[0], "/v3/auth/user/changepw",
            new AuthUserChangePasswordRequest { Name = "u", HashedPassword = "QUJD" })).Text);
        Assert.Equal("etcdserver: not capable", cluster.Wait(Call(cluster[0], "/v3/auth/user/add",
            new AuthUserAddRequest { Name = "v", HashedPassword = "QUJD" })).Text);
    }

    [Fact]
    public void A_LeaseTimeToLive_request_during_a_leadership_transfer_is_answered_by_the_new_leader()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader, follower = cluster.Machines.First(machine => machine != leader);
        cluster.Loses = message => message.Type == MessageType.HeartbeatResp && message.To == leader.Running.Id;
        Task<(int, string)> lookUp = Call(leader, LookUp, new LeaseTimeToLiveRequest { ID = 1 });
        cluster.Settle();
        cluster.Wait(leader.Running.MoveLeaderAsync(follower.Running.Id, CancellationToken.None));
        Check(cluster, [(0, "", lookUp)]);
    }

    [Fact]
    public void A_write_forwarded_to_a_failed_leader_times_out_with_an_error_that_names_the_leader_failure()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => !machine.Running.IsLeader);
        (cluster.Leader.ImitatesGo, cluster.Leader.IsConnected) = (true, false);
        Check(cluster, [(14, "etcdserver: request timed out, possibly due to previous leader failure",
            Call(follower, Put, s_put))]);
    }

    [Fact]
    public void A_write_on_a_briefly_disconnected_follower_times_out_with_a_connection_lost_error()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => !machine.Running.IsLeader);
        follower.IsConnected = false;
        Task<(int, string)> lost = Call(follower, Put, s_put);
        cluster.RunFor(TimeSpan.FromMilliseconds(100));
        follower.IsConnected = true;
        Check(cluster, [(14, "etcdserver: request timed out, possibly due to connection lost", lost)]);
    }

    [Fact]
    public void Lease_requests_and_member_promotions_time_out_when_the_leader_applies_entries_too_slowly()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader;
        Assert.Equal((0, ""), cluster.Wait(Call(leader, "/v3/lease/grant", new LeaseGrantRequest { ID = 7, TTL = 60 })));
        leader.MayRun = worker => worker != "applier";
        Task<(int, string)> write = Call(leader, Put, s_put);
        cluster.Until(() => leader.Running.CommittedIndex > leader.Running.AppliedIndex);
        const long Unknown = 8;
        const string Text = "etcdserver: request timed out, waiting for the applied index took too long";
        DateTimeOffset start = cluster.Time.GetUtcNow();
        Check(cluster,
        [
            (14, Text, Call(leader, KeepAlive, new LeaseKeepAliveRequest { ID = Unknown })),
            (14, Text, Call(leader, LookUp, new LeaseTimeToLiveRequest { ID = 7 })),
            (14, Text, Call(leader, Promote, new MemberPromoteRequest { ID = 1 })),
        ]);
        Assert.InRange(cluster.Time.GetUtcNow() - start, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2));
        leader.MayRun = null;
        Assert.Equal((0, ""), cluster.Wait(write));
    }

    [Fact]
    public void A_member_whose_applied_index_stays_far_behind_its_commit_index_rejects_writes()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember follower = cluster.Machines.First(machine => machine != cluster.Leader);
        follower.MayRun = worker => worker != "applier";
        cluster.Wait(Task.WhenAll(Enumerable.Range(0, 5001).Select(_ => cluster.Propose(cluster.Leader, "key", "value"))));
        Task<(int, string)> duringBurst = Call(follower, Put, s_put);
        cluster.RunFor(TimeSpan.FromSeconds(1.5));
        Check(cluster, [(2, "etcdserver: too many requests", Call(follower, Put, s_put))]);
        follower.MayRun = null;
        Assert.Equal((0, ""), cluster.Wait(duringBurst));
        cluster.RunFor(TimeSpan.FromSeconds(0.2));
        Assert.Equal((0, ""), cluster.Wait(Call(follower, Put, s_put)));
    }

    [Fact]
    public void Only_one_of_two_concurrent_additions_of_the_same_member_succeeds()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        cluster.RunFor(s_untilHealthy);
        var request = new MemberAddRequest { PeerURLs = { "http://10.0.0.9:2380" } };
        Task<(int, string)>[] additions = [Call(cluster[0], Add, request), Call(cluster[1], Add, request)];
        (int, string)[] outcomes = [.. cluster.Wait(Task.WhenAll(additions)).Order()];
        Assert.Equal([(0, ""), (9, "etcdserver: member ID already exist")], outcomes);
        ErrorRows.Check([outcomes[1].Item2]);
    }

    private static Task<(int Code, string Text)> Call(VirtualMember machine, string path, IMessage request,
        params (string, string)[] metadata) => new VirtualServices(machine).CallAsync(path, request, metadata);

    private static void Check(VirtualCluster cluster, (int Code, string Text, Task<(int, string)> Call)[] rows,
        [CallerMemberName] string test = "")
    {
        cluster.Until(() => Array.TrueForAll(rows, row => row.Call.IsCompleted));
        Assert.Equal(rows.Select(row => (row.Code, row.Text)), rows.Select(row => row.Call.Result));
        ErrorRows.Check(rows.Select(row => row.Text), test);
    }
}
