using Google.Protobuf;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>Members and the cluster are judged by whether entries get committed, applied and dispatched.</summary>
public sealed class ProgressVerdictTests
{
    private const string Healthy = "can lose 1 more member";
    private const string Stalled = "makes no progress";

    private VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    private VirtualMember[] Followers => [.. _cluster.Machines.Where(machine => machine != _cluster.Leader)];

    [Theory]
    [InlineData("log-writer", false, "commit")]
    [InlineData("log-writer", true, "commit")]
    [InlineData("applier", true, "apply")]
    public void A_cluster_that_completes_no_write_says_so_until_it_recovers(string loop, bool leaderToo, string stage)
    {
        Hang(loop, leaderToo ? _cluster.Machines : Followers);
        WriteAndRun(4);
        AssertAll(Healthy, "");

        Run(30);
        AssertAll(Stalled, stage);
        Assert.Equal((-1, "no_progress"), (VerdictOf(_cluster[0]).FailureTolerance, VerdictOf(_cluster[0]).Concerns[0].KindName));

        Hang("nothing", _cluster.Machines);
        Run(3);
        AssertAll(Healthy, "");
    }

    [Fact]
    public void A_single_member_whose_disk_hangs_makes_no_progress()
    {
        _cluster = VirtualCluster.Started("a");
        Hang("log-writer", _cluster.Machines);
        WriteAndRun(6);
        AssertAll(Stalled, "commit");
    }

    [Fact]
    public void Followers_notice_that_a_Go_leader_commits_nothing()
    {
        _cluster.Leader.ImitatesGo = true;
        Hang("log-writer", Followers);
        WriteAndRun(8);
        Assert.All(Followers, follower => Assert.Equal(Stalled, VerdictOf(follower).Summary));
    }

    [Fact]
    public void Followers_that_receive_no_entries_learn_of_the_stall_from_their_leader()
    {
        _cluster.Loses = message => message.Type is MessageType.App or MessageType.TimeoutNow;
        WriteAndRun(13);
        AssertAll(Stalled, "commit");

        _cluster.Loses = null;
        Run(3);
        AssertAll(Healthy, "");
    }

    [Fact]
    public void A_follower_that_gets_no_entries_from_a_Go_leader_sees_from_the_others_that_it_is_behind()
    {
        ulong starved = Followers[0].Running.Id;
        _cluster.Leader.ImitatesGo = true;
        _cluster.Loses = message => message.Type == MessageType.App && message.To == starved;
        WriteAndRun(20);
        Assert.All(Followers, follower => Assert.Equal(0, VerdictOf(follower).FailureTolerance));
    }

    [Fact]
    public void One_lost_proposal_is_no_stall()
    {
        _cluster.Loses = message => message.Type == MessageType.Prop;
        _ = _cluster.Propose(Followers[0], "k", "v");
        for (int second = 0; second < 20; second++)
        {
            Run(1);
            AssertAll(Healthy, "");
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_follower_whose_proposals_keep_vanishing_is_stalled_until_one_arrives_or_the_calls_end(bool oneArrives)
    {
        _cluster.Loses = message => message.Type == MessageType.Prop;
        for (int call = 0; call < 2; call++)
        {
            _ = _cluster.Propose(Followers[0], "k", "v");
            Run(4);
            WriteAndRun(4);
        }

        Assert.Equal(("cannot lose a member", "commit"), (VerdictOf(_cluster.Leader).Summary, StallsOf(Followers[0])));

        _cluster.Loses = null;
        _ = oneArrives ? _cluster.Propose(Followers[0], "k", "v") : null;
        Run(oneArrives ? 3 : 13);
        AssertAll(Healthy, "");
    }

    [Theory]
    [InlineData("log-writer", 1)]
    [InlineData("applier", 2)]
    public void Stalled_followers_do_not_fail_a_leader_that_completes_writes(string loop, int count)
    {
        Hang(loop, Followers.Take(count));
        WriteAndRun(8);
        Assert.Equal(("", "apply"), (StallsOf(_cluster.Leader), StallsOf(Followers[0])));
        Assert.All(_cluster.Machines, machine => Assert.Equal(0, VerdictOf(machine).FailureTolerance));
    }

    [Fact]
    public void Events_that_are_not_dispatched_call_for_a_restart()
    {
        WatchHub hub = Followers[0].Running.Watches;
        using WatchStream stream = hub.Open();
        stream.Create(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k") });
        WriteAndRun(8);
        Assert.Equal("dispatch (restart)", StallsOf(Followers[0]));
        Concern concern = Assert.Single(VerdictOf(_cluster.Leader).Concerns);
        Assert.Equal(("member_stalled", Followers[0].Running.Id, true), (concern.KindName, concern.MemberId, concern.IsFault));

        hub.Dispatch();
        AssertAll(Healthy, "");
    }

    [Fact]
    public void A_slow_database_commit_is_a_stall_only_after_half_a_minute()
    {
        VirtualMember slow = Followers[0];
        Hang("committer", [slow]);
        WriteAndRun(20);
        List<string> shown = [];
        slow.Disk.Operating = _ =>
        {
            slow.Disk.Operating = null;
            Run(29);
            shown.Add(StallsOf(slow));
            Run(2);
            shown.Add(StallsOf(slow));
        };
        slow.Running.Step(loop => loop == "committer");
        Assert.Equal(["", "committer"], shown);
        AssertAll(Healthy, "");
    }

    [Fact]
    public void An_idle_cluster_is_healthy_and_writes_nothing()
    {
        Run(5);
        ulong index = _cluster.Leader.Running.CommittedIndex;
        Run(60);
        AssertAll(Healthy, "");
        Assert.Equal(index, _cluster.Leader.Running.CommittedIndex);
    }

    [Fact]
    public void A_pause_of_the_processes_is_no_stall()
    {
        Hang("log-writer", _cluster.Machines);
        WriteAndRun(1);
        _cluster.Time.Advance(TimeSpan.FromMinutes(1));
        AssertAll(Healthy, "");
        Run(1);
        AssertAll(Healthy, "");
    }

    private static void Hang(string hung, IEnumerable<VirtualMember> machines) =>
        machines.ToList().ForEach(machine => machine.MayRun = loop => loop != hung);

    private static ClusterVerdict VerdictOf(VirtualMember machine) => machine.Running.Verdict;

    private static string StallsOf(VirtualMember machine) =>
        string.Join(", ", machine.Running.Stalls.Select(stall => stall.Task + (stall.NeedsRestart ? " (restart)" : "")));

    private void Run(int seconds) => _cluster.RunFor(TimeSpan.FromSeconds(seconds));

    private void WriteAndRun(int seconds)
    {
        _ = _cluster.Propose(_cluster.Leader, "k", "v");
        Run(seconds);
    }

    private void AssertAll(string summary, string stalls) => Assert.All(_cluster.Machines,
        machine => Assert.Equal((summary, stalls), (VerdictOf(machine).Summary, StallsOf(machine))));
}
