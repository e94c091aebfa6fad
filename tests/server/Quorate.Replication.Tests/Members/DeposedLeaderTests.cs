using Quorate.Mvcc.Leasing;
using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// A leader that was paused while a new leader was elected must not renew or revoke leases. etcd has had both bugs (listed as
/// B-36 and B-37 in spec 08 §21).
/// </summary>
public sealed class DeposedLeaderTests
{
    private const long Id = 9;

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly VirtualMember _old;

    public DeposedLeaderTests() => _old = _cluster.Leader;

    [Fact]
    public void A_deposed_leader_does_not_revoke_a_lease_that_the_new_leader_renews()
    {
        Grant(ttl: 5);
        VirtualMember next = Depose();
        for (int second = 0; second < 12; second++)
        {
            Assert.Equal(5, _cluster.Wait(next.Running.RenewLeaseAsync(Id, CancellationToken.None)));
            _cluster.RunFor(TimeSpan.FromSeconds(1));
            if (second == 8)
            {
                _old.MayRun = null;
            }
        }

        Assert.All(_cluster.Machines, machine => Assert.True(machine.Running.Leases.Exists(Id)));
    }

    [Fact]
    public void A_deposed_leader_does_not_renew_a_lease_that_the_new_leader_has_revoked()
    {
        Grant(ttl: 600);
        VirtualMember next = Depose();
        Propose(next, new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = Id } });
        _old.MayRun = null;
        Task<long?> renewing = _old.Running.RenewLocalLeaseAsync(Id, CancellationToken.None);
        _cluster.Until(() => renewing.IsCompleted);
        Assert.IsType<NotPrimaryException>(renewing.Exception?.InnerException);
    }

    [Fact]
    public void A_lease_renewal_sent_to_an_unresponsive_leader_is_resent_as_soon_as_a_new_leader_is_known()
    {
        Grant(ttl: 600);
        _old.MayRun = _ => false;
        Task<long>[] renewals = [.. _cluster.Machines.Where(machine => machine != _old)
            .Select(follower => follower.Running.RenewLeaseAsync(Id, CancellationToken.None))];

        Depose();
        _cluster.Settle();

        Assert.All(renewals, renewal => Assert.Equal(600, renewal.IsCompletedSuccessfully ? renewal.Result : -1));
    }

    [Fact]
    public void The_new_leader_answers_lease_calls_that_were_pending_on_the_deposed_leader()
    {
        Grant(ttl: 600);
        _old.MayRun = _ => false;
        Task<long> renewal = _old.Running.RenewLeaseAsync(Id, CancellationToken.None);
        Task<LeaseTimeToLiveResponse> lookUp = _old.Running.LeaseTimeToLiveAsync(Id, withKeys: false, CancellationToken.None);

        Depose();
        _old.MayRun = null;

        Assert.Equal((600, 600), (_cluster.Wait(renewal), _cluster.Wait(lookUp).GrantedTTL));
    }

    [Fact]
    public void A_learner_promotion_sent_to_an_unresponsive_leader_is_resent_as_soon_as_a_new_leader_is_known()
    {
        _old.MayRun = _ => false;
        Task[] promotions = [.. _cluster.Machines.Where(machine => machine != _old)
            .Select(follower => follower.Running.PromoteMemberAsync(id: 99, caller: null, CancellationToken.None))];

        Depose();
        _cluster.Settle();

        Assert.All(promotions, promotion =>
            Assert.Equal(EtcdErrors.MemberNotFound.Message, promotion.Exception?.InnerException?.Message));
    }

    private void Grant(long ttl) => Propose(_old, new InternalRaftRequest
    {
        LeaseGrant = new LeaseGrantRequest { ID = Id, TTL = ttl },
    });

    private void Propose(VirtualMember machine, InternalRaftRequest request) =>
        _cluster.Wait(machine.Running.ProposeAsync(request, CancellationToken.None).AsTask());

    /// <summary>Pauses the leader, waits until another member is elected, and returns that member.</summary>
    private VirtualMember Depose()
    {
        _old.MayRun = _ => false;
        VirtualMember? next = null;
        _cluster.Until(() => (next = _cluster.Machines.Find(machine => machine != _old
            && machine.Running.Leases.IsPrimary)) is not null);
        return next!;
    }
}
