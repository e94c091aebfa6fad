using Quorate.Raft.Messages;
using Quorate.Replication.Running;

namespace Quorate.Replication.Tests.Members;

/// <summary>A learner serves clients as a follower does, without assuming what only a voter may.</summary>
public sealed class LearnerTests
{
    private VirtualCluster _cluster = null!;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_learner_forwards_writes_and_reads_what_was_acknowledged_elsewhere(int voters)
    {
        VirtualMember learner = Start(voters);
        _cluster.Put(learner, "key", "first");
        _cluster.Loses = message => message.To == learner.Running.Id && message.Type == MessageType.App;
        _cluster.Put(_cluster.Leader, "key", "second");

        Task read = learner.Running.ReadBarrierAsync(CancellationToken.None).AsTask();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal((false, "first"), (read.IsCompleted, VirtualCluster.Peek(learner, "key")));

        _cluster.Loses = null;
        _cluster.Wait(read);
        Assert.Equal("second", VirtualCluster.Peek(learner, "key"));
    }

    [Fact]
    public void A_learner_and_a_deposed_leader_confirm_neither_a_read_nor_a_write()
    {
        VirtualMember learner = Start();
        ulong[] side = [learner.Running.Id, _cluster.Leader.Running.Id];
        _cluster.Loses = message => side.Contains(message.From) != side.Contains(message.To);

        Task read = learner.Running.ReadBarrierAsync(CancellationToken.None).AsTask();
        Task write = _cluster.Propose(learner, "key", "value");

        Assert.Equal(EtcdErrorKind.TimedOut, Assert.Throws<EtcdException>(() => _cluster.Wait(read)).Kind);
        Assert.Throws<EtcdException>(() => _cluster.Wait(write));
        Assert.Null(VirtualCluster.Peek(learner, "key"));
    }

    [Fact]
    public void A_learner_keeps_an_idle_leader_and_gives_up_a_silent_one_as_soon_as_a_follower()
    {
        VirtualMember learner = Start();
        ulong leader = _cluster.Leader.Running.Id;
        _cluster.RunFor(TimeSpan.FromMinutes(1));
        Assert.DoesNotContain(learner.Lines, line => line.Contains("lost leader", StringComparison.Ordinal));

        _cluster.Loses = message => message.To == learner.Running.Id;
        _cluster.RunFor(2 * learner.Running.Options.ElectionTimeout);
        Assert.Equal(0UL, learner.Running.LeaderId);
        Assert.DoesNotContain(learner.Sent, message => message.Type is MessageType.PreVote or MessageType.Vote);

        _cluster.Loses = null;
        _cluster.RunFor(2 * learner.Running.Options.HeartbeatInterval);
        Assert.Equal(leader, learner.Running.LeaderId);
    }

    [Fact]
    public void A_learner_is_ready_only_once_it_has_what_was_written_before_its_start()
    {
        _cluster = VirtualCluster.Started("a");
        _cluster.Put(_cluster.Leader, "key", "value");
        _cluster.Loses = message => message.Type == MessageType.App;
        VirtualMember learner = AddLearner(options => options);

        _cluster.RunFor(TimeSpan.FromSeconds(30));
        Assert.Equal((false, _cluster.Leader.Running.Id), (learner.Running.IsReady, learner.Running.LeaderId));

        _cluster.Loses = null;
        _cluster.Until(() => learner.Running.IsReady);
        Assert.Equal("value", VirtualCluster.Peek(learner, "key"));
    }

    [Fact]
    public void A_removal_through_a_learner_does_not_count_it_as_a_remaining_voter()
    {
        VirtualMember learner = Start();
        VirtualMember[] followers = [.. _cluster.Machines.Except([learner, _cluster.Leader])];
        followers[0].Crash();
        _cluster.RunFor(TimeSpan.FromSeconds(10));

        Task removal = learner.Running.RemoveMemberAsync(followers[1].Running.Id, CancellationToken.None);

        Assert.Equal(EtcdErrorKind.UnhealthyCluster, Assert.Throws<EtcdException>(() => _cluster.Wait(removal)).Kind);
    }

    [Fact]
    public void A_learner_can_be_promoted_through_itself()
    {
        VirtualMember learner = Start();

        _cluster.Wait(learner.Running.PromoteMemberAsync(learner.Running.Id, caller: null, CancellationToken.None));

        _cluster.Until(() => !learner.Running.IsLearner);
    }

    [Fact]
    public void A_learner_that_uses_up_the_limit_makes_the_refusal_name_the_flag()
    {
        Start();

        Task addition = _cluster.Leader.Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true, CancellationToken.None);

        Assert.Contains("--max-learners", Assert.Throws<EtcdException>(() => _cluster.Wait(addition)).Advice);
    }

    [Theory]
    [InlineData(true, 5)]
    [InlineData(false, 4)]
    public void Members_with_different_learner_limits_keep_the_same_member_list(bool isProposerHigher, int members)
    {
        VirtualMember learner = Start(adjust: options => options with { MaxLearners = 3 });
        Member proposer = (isProposerHigher ? learner : _cluster.Leader).Running;

        Task addition = proposer.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: true, CancellationToken.None);
        _cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal(isProposerHigher, addition.IsCompletedSuccessfully);
        Assert.All(_cluster.Machines, machine => Assert.Equal(members, machine.Running.Cluster.Members.Count));
    }

    [Fact]
    public void A_learner_whose_disk_fills_at_once_raises_no_alarm()
    {
        VirtualMember learner = Start();
        string value = new('v', 500_000);
        learner.Disk.Capacity = learner.Disk.Used + (1 << 20);

        for (int count = 0; !learner.Running.Options.Disk!.IsFull; count++)
        {
            Assert.InRange(count, 0, 300);
            _cluster.Put(_cluster.Leader, $"{count}", value);
        }

        _cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.DoesNotContain(learner.Lines, line => line.Contains("raising alarm", StringComparison.Ordinal));
        _cluster.Put(_cluster.Leader, "key", value);
    }

    [Fact]
    public void A_learner_with_little_memory_stops_itself_and_no_write()
    {
        VirtualMember learner = Start(adjust: options => options with { HeapLimit = () => 12 << 20 });

        for (int count = 0; !learner.Running.Stopped.IsCompleted; count++)
        {
            Assert.InRange(count, 0, 1000);
            _cluster.Put(_cluster.Leader, $"{count}".PadRight(10_000), "");
            _cluster.RunFor(TimeSpan.FromMilliseconds(100));
        }

        Assert.Contains("has outgrown the memory", learner.Running.Failure!.Message);
        Assert.Empty(_cluster.Leader.Running.Alarms);
    }

    private VirtualMember Start(int voters = 3, Func<MemberOptions, MemberOptions>? adjust = null)
    {
        _cluster = VirtualCluster.Started([.. "abc"[..voters].Select(name => $"{name}")]);
        VirtualMember learner = AddLearner(adjust ?? (options => options));
        _cluster.Until(() => learner.Running.IsReady);
        _cluster.RunFor(TimeSpan.FromSeconds(6));
        return learner;
    }

    private VirtualMember AddLearner(Func<MemberOptions, MemberOptions> adjust)
    {
        VirtualMember learner = _cluster.AddMachine("learner");
        learner.Adjust = adjust;
        _cluster.Wait(_cluster.Leader.Running.AddMemberAsync([learner.PeerUrl], isLearner: true, CancellationToken.None));
        learner.Start(joins: true);
        return learner;
    }
}
