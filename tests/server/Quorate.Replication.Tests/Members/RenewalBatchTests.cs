using Quorate.Protocol;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Tests.Members;

/// <summary>A follower sends concurrent renewals to the leader together.</summary>
public sealed class RenewalBatchTests
{
    /// <summary>Each lease has its id as its TTL.</summary>
    private static readonly long[] s_ids = [.. Enumerable.Range(100, 20).Select(id => (long)id)];

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly VirtualMember _leader;
    private readonly VirtualMember _follower;
    private readonly VirtualMember _other;

    public RenewalBatchTests()
    {
        _leader = _cluster.Leader;
        _follower = _cluster.Machines.First(machine => machine != _leader);
        _other = _cluster.Machines.Last(machine => machine != _leader);
        Array.ForEach(s_ids, id => Propose(new() { LeaseGrant = new() { ID = id, TTL = id } }));
    }

    [Fact]
    public void Renewals_that_wait_share_one_request()
    {
        _cluster.RunFor(TimeSpan.FromSeconds(3));

        Assert.Equal(s_ids, _cluster.Wait(Task.WhenAll(RenewAll())));

        Assert.Equal(Enumerable.Repeat(RenewalBatch.Path, 3), _follower.LeasePosts);
        Assert.All(s_ids, id => Assert.InRange(_leader.Running.Leases.Find(id)!.RemainingTtl, id - 1, id));
    }

    [Fact]
    public void A_leader_without_batches_gets_single_requests_until_its_term_ends()
    {
        _leader.ImitatesGo = true;
        Assert.Equal(s_ids, _cluster.Wait(Task.WhenAll(RenewAll())));
        Assert.Single(_follower.LeasePosts, RenewalBatch.Path);

        _cluster.Wait(_leader.Running.MoveLeaderAsync(_other.Running.Id, CancellationToken.None));
        _follower.LeasePosts.Clear();

        Assert.Equal(s_ids, _cluster.Wait(Task.WhenAll(RenewAll())));
        Assert.DoesNotContain(LeaseRequests.RenewPath, _follower.LeasePosts);
    }

    [Fact]
    public void A_lease_with_an_unapplied_revocation_is_not_confirmed_and_delays_no_other()
    {
        _leader.MayRun = _follower.MayRun = loop => loop != "applier";
        Propose(new() { LeaseRevoke = new() { ID = s_ids[9] } });

        Task<long>[] renewals = RenewAll();
        _cluster.Settle();

        Assert.Same(renewals[9], Assert.Single(renewals, renewal => !renewal.IsCompletedSuccessfully));
        _leader.MayRun = null;
        Assert.Equal(0, _cluster.Wait(renewals[9]));
    }

    [Fact]
    public void A_leader_without_a_quorum_confirms_no_batch()
    {
        _cluster.Loses = _ => true;

        Assert.All(RenewAll(), renewal =>
            Assert.Equal(EtcdErrorKind.NoLeader, Assert.Throws<EtcdException>(() => _cluster.Wait(renewal)).Kind));
    }

    [Fact]
    public void A_cancelled_renewal_is_not_sent_later()
    {
        using var cancellation = new CancellationTokenSource();
        _follower.IsConnected = false;
        Task<long>[] renewals = RenewAll(cancellation.Token);

        cancellation.Cancel();
        _follower.IsConnected = true;
        _cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.All(renewals, renewal => Assert.True(renewal.IsCanceled));
        Assert.Empty(_follower.LeasePosts);
    }

    private Task<long>[] RenewAll(CancellationToken cancellation = default) =>
        [.. s_ids.Select(id => _follower.Running.RenewLeaseAsync(id, cancellation))];

    private void Propose(InternalRaftRequest request) =>
        _cluster.Wait(_other.Running.ProposeAsync(request, CancellationToken.None).AsTask());
}
