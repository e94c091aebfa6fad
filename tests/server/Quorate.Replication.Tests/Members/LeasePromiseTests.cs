using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>A lease lasts as long as a renewal confirmed, survives while it is renewed, and ends on time otherwise.</summary>
public sealed class LeasePromiseTests
{
    private const long Id = 9;

    private readonly VirtualCluster _cluster = new("a", "b", "c");

    private VirtualMember[] Followers => [.. _cluster.Machines.Where(machine => !machine.Running.IsLeader)];

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_renewal_waits_for_unrelated_entries_only_without_FastLeaseKeepAlive(bool isFast)
    {
        VirtualMember leader = Start(options => options with { FastLeaseKeepAlive = isFast });
        Grant(Id, ttl: 2);
        Grant(Id + 1, ttl: 2);
        _cluster.RunFor(TimeSpan.FromSeconds(1.5));
        leader.MayRun = loop => loop != "applier";
        Revoke(Id + 1);

        Task<long> renewal = Renew(leader);
        _cluster.RunFor(TimeSpan.FromSeconds(0.8));

        Assert.Equal(isFast, renewal.IsCompleted);
        leader.MayRun = null;
        Assert.Equal(2, _cluster.Wait(renewal));
    }

    [Fact]
    public void A_renewal_sees_a_grant_and_a_revocation_that_only_a_follower_has_applied()
    {
        VirtualMember leader = Start();
        Assert.Equal(60, RenewAfter(() => Grant(Id, ttl: 60)));
        Assert.Equal(0, RenewAfter(() => Revoke(Id)));

        long RenewAfter(Action change)
        {
            leader.MayRun = loop => loop != "applier";
            change();
            Task<long> renewal = Renew(leader);
            _cluster.Settle();
            leader.MayRun = null;
            return _cluster.Wait(renewal);
        }
    }

    [Theory]
    [InlineData(false, 61)]
    [InlineData(true, 62)]
    public void A_new_leader_allows_for_the_renewals_that_a_Go_leader_confirms_until_it_steps_down(bool isGo, long remaining)
    {
        VirtualMember leader = Start();
        VirtualMember[] followers = Followers;
        Grant(Id, ttl: 60);
        (leader.ImitatesGo, leader.IsConnected) = (isGo, false);

        Array.ForEach(followers, follower => follower.Running.ReportStopped(leader.Running.Id));
        _cluster.Settle();

        Assert.Equal(remaining, followers.Single(follower => follower.Running.IsLeader).Running.Leases.Find(Id)!.RemainingTtl);
    }

    [Fact]
    public void A_member_change_that_only_the_leader_refuses_returns_the_refusal_and_extends_no_lease()
    {
        VirtualMember leader = Start();
        _cluster.RunFor(TimeSpan.FromSeconds(6));
        leader.Unreachable = [Followers[1]];
        Grant(Id, ttl: 3);

        for (int attempt = 0; attempt < 4; attempt++)
        {
            EtcdException refusal = Assert.Throws<EtcdException>(() => _cluster.Wait(
                Followers[0].Running.AddMemberAsync(["http://10.0.1.1:2380"], isLearner: false, CancellationToken.None)));
            Assert.Equal(EtcdErrorKind.UnhealthyCluster, refusal.Kind);
            Assert.Contains($"member remove {Followers[1].Running.Id:x}", refusal.Advice);
            _cluster.RunFor(TimeSpan.FromSeconds(1));
        }

        Assert.False(leader.Running.Leases.Exists(Id));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_checkpoint_in_flight_does_not_undo_a_renewal(bool isForwarded)
    {
        VirtualMember leader = Start(WithCheckpoints);
        Grant(Id, ttl: 30);
        _cluster.Until(() => leader.Running.Leases.HasCheckpoint(Id));
        _cluster.Wait(Renew(leader));
        bool isInFlight = false;
        _cluster.Loses = message => message.Entries.Count > 0 && (isInFlight = true);
        _cluster.Until(() => isInFlight);

        Task<long> renewal = Renew(isForwarded ? Followers[0] : leader);
        _cluster.Settle();
        _cluster.Loses = null;

        Assert.Equal(30, _cluster.Wait(renewal));
        Assert.InRange(RemainingUnder(Followers[0]), 30, 31);
    }

    [Fact]
    public void A_checkpoint_that_the_leader_has_lost_in_a_restart_does_not_undo_a_renewal()
    {
        Start(options => WithCheckpoints(options) with { CompatVersion = new Version(3, 5) });
        VirtualMember restarted = Followers[0];
        Grant(Id, ttl: 30);
        _cluster.Until(() => restarted.Running.Leases.HasCheckpoint(Id));
        restarted.Stop();
        restarted.Start();
        Assert.InRange(RemainingUnder(restarted), 30, 31);

        Assert.Equal(30, _cluster.Wait(Renew(restarted)));

        Assert.InRange(RemainingUnder(Followers[0]), 30, 31);
    }

    [Fact]
    public void Checkpoints_do_not_add_up_the_extensions_of_successive_leaders()
    {
        VirtualMember first = Start(WithCheckpoints);
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Grant(Id, ttl: 30);
        RemainingUnder(Followers[0]);
        _cluster.Until(() => first.Running.Leases.HasCheckpoint(Id));

        Assert.Equal(30, RemainingUnder(first));
    }

    private static MemberOptions WithCheckpoints(MemberOptions options) =>
        options with { LeaseCheckpoint = true, LeaseCheckpointInterval = TimeSpan.FromSeconds(10) };

    private static Task<long> Renew(VirtualMember machine) => machine.Running.RenewLeaseAsync(Id, CancellationToken.None);

    private VirtualMember Start(Func<MemberOptions, MemberOptions>? adjust = null)
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = adjust ?? machine.Adjust;
            machine.Start();
        }

        _cluster.Until(() =>
            _cluster.Machines.TrueForAll(machine => machine.Running is { IsReady: true, Cluster.Version: not null }));
        return _cluster.Leader;
    }

    private long RemainingUnder(VirtualMember next)
    {
        _cluster.Wait(_cluster.Leader.Running.MoveLeaderAsync(next.Running.Id, CancellationToken.None));
        return _cluster.Wait(next.Running.LeaseTimeToLiveAsync(Id, withKeys: false, CancellationToken.None)).TTL;
    }

    private void Grant(long id, long ttl) => Propose(new() { LeaseGrant = new LeaseGrantRequest { ID = id, TTL = ttl } });

    private void Revoke(long id) => Propose(new() { LeaseRevoke = new LeaseRevokeRequest { ID = id } });

    private void Propose(InternalRaftRequest request) =>
        _cluster.Wait(Followers[0].Running.ProposeAsync(request, CancellationToken.None).AsTask());
}
