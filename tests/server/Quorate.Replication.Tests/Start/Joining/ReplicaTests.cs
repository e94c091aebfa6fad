using Quorate.Protocol.Verdicts;
using Quorate.Raft.Messages;
using Quorate.Replication.Running;
using Quorate.Replication.Start.Joining;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>What the verdicts, the spares and the drains make of learners with --join-as-learner.</summary>
public sealed class ReplicaTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromSeconds(22);

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly JoiningCluster _joining;

    public ReplicaTests()
    {
        _joining = new JoiningCluster(_cluster);
        _cluster.Machines.ForEach(machine => machine.Adjust = options => options with { MaxLearners = 3 });
        _joining.Bootstrap(_cluster.Machines);
    }

    private Member Leader => _cluster.Leader.Running;

    [Fact]
    public void A_replica_that_falls_behind_is_a_concern_of_every_member()
    {
        VirtualMember replica = AddReplica("r");
        _cluster.Loses = message => message.To == replica.Running.Id && message.Type == MessageType.App;
        _cluster.Put(_cluster.Leader, "k", "v");
        _cluster.RunFor(s_long);
        Assert.All(_cluster.Machines, machine => Assert.StartsWith("Replica r runs, but does not keep up",
            ConcernsOf(machine).Single(each => each.Kind == ConcernKind.MemberDown).Text));

        _cluster.Loses = null;
        AssertNoConcerns();
    }

    [Fact]
    public void A_slow_link_to_a_replica_is_no_concern()
    {
        AddReplica("r").LinkDelay = TimeSpan.FromMilliseconds(300);

        AssertNoConcerns();
    }

    [Fact]
    public void Replicas_need_no_route_to_each_other_but_one_to_each_voter()
    {
        VirtualMember second = AddReplica("r2");
        _cluster.RunFor(s_long);
        second.IgnoresQuestions = true;
        VirtualMember first = AddReplica("r1");
        _cluster.RunFor(s_long);

        Assert.Equal(["a", "b", "c"], ConcernsOf(first).Select(each => each.Text.Split(" cannot call ")[0]).Order());
    }

    [Fact]
    public void A_spare_replaces_a_dead_voter_while_a_replica_takes_its_first_copy()
    {
        VirtualMember replica = _cluster.AddMachine("r");
        _cluster.Loses = message => message.To == replica.Member?.Id && message.Type == MessageType.App;
        _ = Start(replica, new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true });
        _cluster.Until(() => replica.Member is not null);
        _cluster.Machines.First(machine => machine != _cluster.Leader).Stop();

        _ = Start(_cluster.AddMachine("spare"),
            new JoinSettings([_cluster.Leader.ClientUrl]) { Voters = 3, ReplaceDeadAfter = TimeSpan.FromSeconds(5) });
        _cluster.RunFor(TimeSpan.FromSeconds(15));

        Assert.Contains(Leader.Cluster.Voters, voter => voter.Name == "spare");
        Assert.False(Leader.Cluster.Members[replica.Running.Id].HasPublished);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_drain_does_not_remove_a_replica(bool isDown)
    {
        VirtualMember replica = AddReplica("r");
        if (isDown)
        {
            _cluster.RunFor(s_long);
            replica.Stop();
            _cluster.RunFor(s_long);
            Assert.StartsWith("Replica r is not connected", Assert.Single(ConcernsOf(_cluster.Leader)).Text);
        }

        _cluster.Wait(Leader.DrainAsync(new DrainRequest { Name = "r" }));

        Assert.Contains(Leader.Cluster.Sorted, member => member.Name == "r");
    }

    [Fact]
    public void A_replica_that_reaches_no_voter_advises_no_recovery()
    {
        VirtualMember replica = AddReplica("r");
        replica.IsConnected = false;
        _cluster.Machines.ForEach(machine => machine.IgnoresQuestions = true);
        _cluster.RunFor(s_long);

        Assert.Contains(replica.Lines, line => line.Contains("reaches no voter", StringComparison.Ordinal));
        Assert.DoesNotContain("recover", string.Join(' ', replica.Lines.Where(line => line.Contains("remedy"))));
        Assert.StartsWith("No voter responds", Assert.Single(ConcernsOf(replica)).Text);
    }

    [Fact]
    public void A_member_does_not_pass_on_the_advice_to_initialize_a_cluster()
    {
        VirtualMember empty = _cluster.AddMachine("empty"), replica = _cluster.AddMachine("r");
        _ = Start(empty, new JoinSettings([empty.ClientUrl]));
        _joining.Finish(replica,
            Start(replica, new JoinSettings([_cluster[0].ClientUrl, empty.ClientUrl]) { StaysLearner = true }));
        _cluster.RunFor(2 * s_long);

        string text = Assert.Single(ConcernsOf(replica)).Text;
        Assert.StartsWith($"empty is waiting to join, but finds no cluster at its --join={empty.ClientUrl}", text);
        Assert.DoesNotContain("cluster init", text);
    }

    private static IReadOnlyList<Concern> ConcernsOf(VirtualMember machine) => machine.Running.Verdict.Concerns;

    private void AssertNoConcerns()
    {
        _cluster.RunFor(s_long);
        Assert.Empty(_cluster.Machines.SelectMany(ConcernsOf));
    }

    private VirtualMember AddReplica(string name)
    {
        VirtualMember replica = _cluster.AddMachine(name);
        _joining.Finish(replica, Start(replica, new JoinSettings([_cluster[0].ClientUrl]) { StaysLearner = true }));
        return replica;
    }

    private Task<Member> Start(VirtualMember machine, JoinSettings settings)
    {
        machine.Adjust = _cluster[0].Adjust;
        return _joining.Start(machine, settings);
    }
}
