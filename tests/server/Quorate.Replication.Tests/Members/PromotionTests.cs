using Quorate.Raft;
using Quorate.Server.Membership;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Old patch releases of etcd treat a learner as a voter once the learner's peer URLs have been updated. Members on those
/// releases then reject the learner's promotion while the other members apply it, so the members would disagree on the quorum. A
/// Quorate member therefore neither proposes nor forwards such a promotion.
/// </summary>
public sealed class PromotionTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly VirtualMember _other;
    private readonly VirtualMember _learner;
    private readonly ulong _id;

    public PromotionTests()
    {
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        _other = _cluster.Machines.First(machine => machine != _cluster.Leader);
        _learner = _cluster.AddMachine("d");
        _id = _cluster.Wait(_cluster.Leader.Running.AddMemberAsync([_learner.PeerUrl], isLearner: true,
            CancellationToken.None)).Id;
        _learner.Start(joins: true);
        _cluster.Until(() => _learner.Running.IsReady);
    }

    [Fact]
    public void A_learner_is_not_promoted_while_another_member_lists_it_as_a_voter()
    {
        _other.ReportedMember = member => member with { IsLearner = false };
        EtcdException error = Assert.Throws<EtcdException>(Promote);
        Assert.Contains($"member {_other.Running.Id:x} takes it for a voter since its URLs were updated", error.Message,
            StringComparison.Ordinal);
        _other.ReportedMember = null;
        Promote();
        Assert.False(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void Promoting_a_learner_requires_all_members_to_be_reachable_if_an_old_etcd_release_updated_its_peer_URLs()
    {
        UpdateUrlsAsOldEtcd();
        _other.IsConnected = false;
        EtcdException error = Assert.Throws<EtcdException>(Promote);
        Assert.Contains($"member {_other.Running.Id:x} does not answer", error.Message, StringComparison.Ordinal);
        _other.IsConnected = true;
        Promote();
    }

    /// <summary>The follower does not remember any update of the learner's URLs, as after a restart.</summary>
    [Fact]
    public void A_follower_does_not_forward_the_promotion_of_a_learner_that_a_Go_leader_lists_as_a_voter()
    {
        _cluster.Leader.ImitatesGo = true;
        _cluster.Leader.ReportedMember = member => member with { IsLearner = false };
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        Assert.Contains($"member {_cluster.Leader.Running.Id:x} takes it for a voter",
            Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Message, StringComparison.Ordinal);
        Assert.True(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    /// <summary>The follower must not advise removing that member, which it still lists as a learner.</summary>
    [Fact]
    public void A_lagging_follower_reports_that_an_already_promoted_member_is_not_a_learner()
    {
        _cluster.Leader.ImitatesGo = true;
        _other.MayRun = loop => loop != "applier";
        Promote();
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        _cluster.Settle();
        _other.MayRun = null;
        Assert.Equal(EtcdErrorKind.MemberNotLearner, Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Kind);
    }

    private void UpdateUrlsAsOldEtcd()
    {
        // Propose a peer URL update for the learner as old etcd releases do: with isLearner set to false.
        byte[] update = new ClusterMember(_id, [_learner.PeerUrl], "", [], false).ToJson();
        _cluster.Wait(_cluster.Leader.Running.OnLoopAsync(node => node.TryPropose(
            [new Entry(0, 0, EntryType.ConfChange, RaftWire.Encode(new ConfChange(1, ConfChangeType.UpdateNode, _id, update)))]),
                CancellationToken.None));
        _cluster.RunFor(TimeSpan.FromSeconds(1));
    }

    private void Promote() => _cluster.Wait(_cluster.Leader.Running.PromoteMemberAsync(_id, null, CancellationToken.None));
}
