using Quorate.Raft.Messages;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>Each member's verdict, which the metrics and the console show, includes what only other members can know.</summary>
public sealed class PeerReportTests
{
    private static readonly TimeSpan s_twoRounds = TimeSpan.FromSeconds(22);

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    private VirtualMember Follower => _cluster.Machines.First(machine => machine != _cluster.Leader);

    [Fact]
    public void All_members_show_the_quota_and_the_findings_of_one()
    {
        VirtualMember odd = Follower;
        odd.Stop();
        odd.Adjust = options => options with { QuotaBackendBytes = 1 << 30 };
        odd.Start();
        odd.Running.Findings.Report("test", [new Concern(ConcernKind.CannotRejoin, odd.Running.Id, "It has no password")]);

        AssertAllSay(_cluster.Machines, "1 cannot_rejoin quotas_differ");
    }

    [Fact]
    public void A_connected_voter_does_not_count_while_it_applies_nothing()
    {
        VirtualMember stalled = Follower;
        _cluster.Loses = message => message.To == stalled.Running.Id && message.Type == MessageType.App;
        _cluster.Put(_cluster.Leader, "k", "v");
        AssertAllSay(_cluster.Machines, "0 member_down");

        // A client must not take it for dead, and remove it before it has a successor.
        Assert.All(_cluster.Leader.Running.Report.Contacts, contact => Assert.True(contact.IsConnected));

        _cluster.Loses = null;
        AssertAllSay(_cluster.Machines, "1");
    }

    [Fact]
    public void A_connected_voter_does_not_count_while_it_knows_no_leader()
    {
        VirtualMember isolated = Follower;
        _cluster.Loses = message => message.To == isolated.Running.Id;

        AssertAllSay(_cluster.Machines.Except([isolated]), "0 member_down");
    }

    [Fact]
    public void A_connected_voter_does_not_count_while_its_start_is_stuck()
    {
        VirtualMember starting = Follower;
        starting.Stop();
        _cluster.Loses = message => message.Type == MessageType.Prop;
        starting.Start();

        AssertAllSay(_cluster.Machines.Except([starting]), "0 member_down");
    }

    /// <param name="expected">The failure tolerance, and the kinds of the concerns.</param>
    private void AssertAllSay(IEnumerable<VirtualMember> machines, string expected)
    {
        _cluster.RunFor(s_twoRounds);
        Assert.All(machines.Select(machine => machine.Running.Verdict), verdict => Assert.Equal(expected,
            string.Join(' ', verdict.Concerns.Select(concern => concern.KindName).Prepend($"{verdict.FailureTolerance}"))));
    }
}
