using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Old patch releases of etcd treat a learner as a voter once the learner's peer URLs have been updated. Members on those
/// releases then reject the learner's promotion while the other members apply it, so the members would disagree on the quorum. A
/// Quorate member therefore neither proposes nor forwards such a promotion.
/// </summary>
public sealed class PromotionTests
{
    private const int SnapshotCount = 10;
    private const string Updated = "its URLs were updated, so old patch releases of etcd take it for a voter";

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private VirtualMember _other = null!;
    private VirtualMember _learner = null!;
    private ulong _id;

    [Fact]
    public void A_promotion_succeeds_if_the_leader_changes_before_its_response_arrives()
    {
        Start();
        _cluster.Leader.ResponseTime = TimeSpan.FromMinutes(1);
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        _cluster.Until(() => !_learner.Running.IsLearner);
        _cluster.MoveLeader(_learner);

        _cluster.Wait(promotion);

        Assert.Equal(EtcdErrorKind.MemberNotLearner, Assert.Throws<EtcdException>(Promote).Kind);
    }

    [Fact]
    public void A_promotion_succeeds_if_the_next_leader_refuses_its_repetition_before_it_is_applied()
    {
        Start();
        _cluster.Leader.ResponseTime = TimeSpan.FromMinutes(1);
        _learner.PromotionRefusal = EtcdErrors.LearnerNotReady;
        _other.MayRun = loop => loop != "applier";
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        _cluster.Until(() => !_learner.Running.IsLearner);
        _cluster.MoveLeader(_learner);
        _cluster.RunFor(TimeSpan.FromMilliseconds(500));
        _other.MayRun = null;

        _cluster.Wait(promotion);

        Assert.False(_other.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void A_learner_is_not_promoted_while_a_Go_member_lists_it_as_a_voter()
    {
        Start();
        ListLearnerAsVoter(_other);
        EtcdException error = Assert.Throws<EtcdException>(Promote);
        Assert.Contains($"member {_other.Running.Id:x} takes it for a voter since its URLs were updated", error.Message,
            StringComparison.Ordinal);
        _other.ReportedMember = null;
        Promote();
        Assert.False(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void A_Go_learner_that_lists_itself_as_a_voter_is_not_promoted()
    {
        Start();
        ListLearnerAsVoter(_learner);
        Assert.Contains($"member {_id:x} takes it for a voter", Assert.Throws<EtcdException>(Promote).Message,
            StringComparison.Ordinal);
    }

    /// <summary>Until it has caught up, a Go member lists the members of its --initial-cluster, all as voters.</summary>
    [Fact]
    public void A_Go_member_that_is_still_joining_does_not_prevent_a_promotion()
    {
        Start();
        _other.ImitatesGo = true;
        _other.ReportedMember = member => member with { IsLearner = false, ClientUrls = [] };
        Promote();
        Assert.False(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void A_learner_that_an_old_release_has_updated_is_not_promoted_although_no_member_objects()
    {
        Start();
        UpdateUrlsAsOldEtcd();
        EtcdException error = Assert.Throws<EtcdException>(Promote);
        Assert.Contains(Updated, error.Message, StringComparison.Ordinal);

        // A leader sends a refusal to the follower that has forwarded the request only if it has advice.
        Assert.Contains($"etcdctl member update {_id:x} --peer-urls={_learner.PeerUrl}", error.Advice, StringComparison.Ordinal);
    }

    [Fact]
    public void A_learner_that_an_old_release_has_updated_is_promoted_after_Quorate_has_updated_it_again()
    {
        Start();
        UpdateUrlsAsOldEtcd();
        _cluster.Wait(_other.Running.UpdateMemberAsync(_id, [_learner.PeerUrl], CancellationToken.None));
        Promote();
        Assert.False(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void The_update_of_a_learner_by_an_old_release_is_remembered_after_a_snapshot_and_a_restart()
    {
        Start();
        UpdateUrlsAsOldEtcd();
        for (int key = 0; key < 3 * SnapshotCount; key++)
        {
            _cluster.Put(_cluster.Leader, $"{key}", "");
        }

        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Stop();
            machine.Start();
        }

        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Assert.Contains(Updated, Assert.Throws<EtcdException>(Promote).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_learner_that_a_Go_member_has_updated_in_a_cluster_of_version_3_7_is_promoted()
    {
        Start(new Version(3, 7));
        UpdateUrlsAsOldEtcd();
        Promote();
        Assert.False(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void A_follower_refers_to_a_leader_that_refuses_its_caller_instead_of_asking_again()
    {
        Start();
        InternalRaftRequest[] changes =
        [
            new() { AuthUserAdd = new() { Name = "root", HashedPassword = "aGFzaA==" } },
            new() { AuthUserGrantRole = new() { User = "root", Role = "root" } }, new() { AuthEnable = new() },
        ];
        Array.ForEach(changes, change => _cluster.Wait(_other.Running.ProposeAsync(change, default).AsTask()));
        _cluster.Leader.PromotionRefusal = new UnexplainedFailureException();

        Task promotion = _other.Running.PromoteMemberAsync(_id, new(Token: null, "root"), CancellationToken.None);
        _cluster.Settle();

        Assert.True(promotion.IsCompleted);
        EtcdException refusal = Assert.Throws<EtcdException>(() => _cluster.Wait(promotion));
        Assert.Equal(EtcdErrorKind.NotLeader, refusal.Kind);
        Assert.EndsWith(_cluster.Leader.ClientUrl, refusal.Advice);
    }

    [Fact]
    public void Without_authentication_a_follower_asks_again_after_a_failure_that_the_leader_does_not_explain()
    {
        Start();
        _cluster.Leader.PromotionRefusal = new UnexplainedFailureException();
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        _cluster.Leader.PromotionRefusal = null;

        _cluster.Wait(promotion);

        Assert.False(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    [Fact]
    public void A_follower_catches_up_before_it_forwards_a_promotion_to_a_Go_leader()
    {
        Start();
        _cluster.Leader.ImitatesGo = true;
        _other.MayRun = loop => loop != "applier";
        UpdateUrlsAsOldEtcd();
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        _cluster.Settle();
        _other.MayRun = null;
        Assert.Contains(Updated, Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Message, StringComparison.Ordinal);

        // This leader only imitates Go, and would have logged a refusal of its own.
        Assert.DoesNotContain(_cluster.Leader.Lines, line => line.Contains("rejecting promote", StringComparison.Ordinal));
    }

    /// <summary>The follower has not seen the update of the learner's URLs, as after a received snapshot.</summary>
    [Fact]
    public void A_follower_does_not_forward_the_promotion_of_a_learner_that_a_Go_leader_lists_as_a_voter()
    {
        Start();
        ListLearnerAsVoter(_cluster.Leader);
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        Assert.Contains($"member {_cluster.Leader.Running.Id:x} takes it for a voter",
            Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Message, StringComparison.Ordinal);
        Assert.True(_cluster.Leader.Running.Cluster.Members[_id].IsLearner);
    }

    /// <summary>The follower must not advise removing that member, which it still lists as a learner.</summary>
    [Fact]
    public void A_lagging_follower_reports_that_an_already_promoted_member_is_not_a_learner()
    {
        Start();
        _cluster.Leader.ImitatesGo = true;
        _other.MayRun = loop => loop != "applier";
        Promote();
        Task promotion = _other.Running.PromoteMemberAsync(_id, null, CancellationToken.None);
        _cluster.Settle();
        _other.MayRun = null;
        Assert.Equal(EtcdErrorKind.MemberNotLearner, Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Kind);
    }

    /// <summary>An old release counts no learner, and would add it. The others would refuse the same entry.</summary>
    [Fact]
    public void No_second_learner_is_proposed_while_an_old_release_takes_the_first_for_a_voter()
    {
        Start();
        UpdateUrlsAsOldEtcd();
        ulong committed = _cluster.Leader.Running.CommittedIndex;
        Task addition = _other.Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true, CancellationToken.None);
        Assert.Contains(Updated, Assert.Throws<EtcdException>(() => _cluster.Wait(addition)).Message, StringComparison.Ordinal);
        Assert.Equal(committed, _cluster.Leader.Running.CommittedIndex);
    }

    [Fact]
    public void A_follower_does_not_forward_the_promotion_of_an_unknown_member_to_a_Go_leader()
    {
        Start();
        _cluster.Leader.ImitatesGo = true;
        Task promotion = _other.Running.PromoteMemberAsync(_id + 1, null, CancellationToken.None);
        Assert.Equal(EtcdErrorKind.MemberNotFound, Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Kind);
        Assert.DoesNotContain(_cluster.Leader.Lines, line => line.Contains("rejecting promote", StringComparison.Ordinal));
    }

    /// <summary>With the learner flag, an old release would take the voter for a learner.</summary>
    [Fact]
    public void A_lagging_follower_sends_a_Go_leader_the_update_of_a_promoted_member_without_the_learner_flag()
    {
        Start();
        _cluster.Leader.ImitatesGo = true;
        _other.MayRun = loop => loop != "applier";
        Promote();
        _other.Sent.Clear();
        Task update = _other.Running.UpdateMemberAsync(_id, [_learner.PeerUrl], CancellationToken.None);
        _cluster.Settle();
        _other.MayRun = null;
        _cluster.Wait(update);
        Entry sent = Assert.Single(_other.Sent.SelectMany(message => message.Entries),
            each => each.Type == EntryType.ConfChange);
        Assert.False(ClusterMember.FromJson(RaftWire.DecodeConfChange(sent.Data).Context.Span).IsLearner);
    }

    /// <summary>It may be behind because its own URL is wrong, and then it cannot catch up before the update.</summary>
    [Fact]
    public void A_lagging_follower_sends_a_Go_leader_the_update_of_a_voter_at_once()
    {
        Start();
        _cluster.Leader.ImitatesGo = true;
        _other.MayRun = loop => loop != "applier";
        _cluster.Put(_cluster.Leader, "key", "");
        string[] urls = [_other.PeerUrl, "http://10.0.0.9:2380"];
        _ = _other.Running.UpdateMemberAsync(_other.Running.Id, urls, CancellationToken.None);
        _cluster.Settle();
        Assert.Equal(urls, _cluster.Leader.Running.Cluster.Members[_other.Running.Id].PeerUrls);
    }

    private static void ListLearnerAsVoter(VirtualMember machine)
    {
        machine.ImitatesGo = true;
        machine.ReportedMember = member => member with { IsLearner = false };
    }

    /// <summary>Starts three voters and a learner, by default of version 3.6.</summary>
    private void Start(Version? version = null)
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            Configure(machine).Start();
        }

        _cluster.RunFor(TimeSpan.FromSeconds(15));
        _other = _cluster.Machines.First(machine => machine != _cluster.Leader);
        _learner = Configure(_cluster.AddMachine("d"));
        _id = _cluster.Wait(_cluster.Leader.Running.AddMemberAsync([_learner.PeerUrl], isLearner: true,
            CancellationToken.None)).Id;
        _learner.Start(joins: true);
        _cluster.Until(() => _learner.Running.IsReady);

        VirtualMember Configure(VirtualMember machine)
        {
            machine.CompatVersion = version ?? new Version(3, 6);
            machine.Adjust = options => options with { SnapshotCount = SnapshotCount };
            return machine;
        }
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
