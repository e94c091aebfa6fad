using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>A learner answers heartbeats, but no entry reaches it.</summary>
public sealed class StuckLearnerTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a");
    private readonly VirtualMember _learner;

    public StuckLearnerTests()
    {
        _learner = _cluster.AddMachine("b");
        _cluster.Wait(Leader.Running.AddMemberAsync([_learner.PeerUrl], isLearner: true, default));
        _cluster.Loses = message => message.Type == MessageType.App;
    }

    private VirtualMember Leader => _cluster[0];

    private bool IsReported =>
        Leader.Running.Verdict.Concerns.Any(each => each.IsFault && each.Text.Contains("receives no data"));

    [Fact]
    public void It_is_a_fault_from_fifteen_seconds_after_its_start_until_entries_arrive()
    {
        Run(60);
        _learner.Start(joins: true);
        Run(14);
        Assert.False(IsReported);

        Run(2);
        Assert.True(IsReported);

        _cluster.Loses = null;
        Run(3);
        Assert.False(IsReported);
    }

    [Fact]
    public void It_is_no_fault_while_it_copies_the_database_and_has_time_to_open_it()
    {
        _learner.Start(joins: true);
        for (int part = 0; part < 30; part++)
        {
            Leader.CopiedBytes += 1 << 20;
            Run(10);
            Assert.False(IsReported);
        }

        Leader.CopiedBytes = 0;
        Run(30);
        Assert.False(IsReported);
        Run(10);
        Assert.True(IsReported);
    }

    private void Run(int seconds) => _cluster.RunFor(TimeSpan.FromSeconds(seconds));
}
