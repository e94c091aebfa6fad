using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Tests.Start.Rules;

/// <summary>The cases that the small world lacks: other flags, unknown ancestors, and reused addresses.</summary>
public sealed class RivalClusterRulesTests
{
    /// <summary>Production has the members 1, 2 and 3 on the hosts a, b and c. Its --join has the checksum 1.</summary>
    [Theory]
    [InlineData("a rehearsal with its own --join", "1", 2, "d", "Run", "Refuse")]
    [InlineData("a stranger at a dead member's address", "9", 2, "c", "Run", "Run")]
    [InlineData("that stranger with the same words in --join", "9", 1, "c", "Run", "Refuse")]
    [InlineData("a second restore in a row on new hosts", "9", 1, "d", "Run", "Refuse")]
    [InlineData("a restore by an earlier tool on new hosts", "", 1, "d", "Run", "GiveWay")]
    [InlineData("a stranger that an earlier tool has restored", "", 2, "d", "Run", "Run")]
    [InlineData("a restore that other hosts have joined", "1", 1, "d", "GiveWay", "GiveWay")]
    public void Production_stops_for_a_restored_cluster_only_on_proof(string what, string ancestors, uint join, string host,
        string running, string cold)
    {
        HostState production = Serving(7, Lineage.Parse("founded-0-a")!, (1, "a"), (2, "b"), (3, "c"));
        HostState other = Serving(8, Lineage.Parse("restored-5-b", ancestors)!, (4, host), (5, "e")) with { JoinChecksum = join };

        Assert.Equal((what, running, cold), (what, $"{RivalClusterRules.Decide(production, other, isColdStart: false)}",
            $"{RivalClusterRules.Decide(production, other, isColdStart: true)}"));
    }

    [Theory]
    [InlineData("founded-0-a", false)]
    [InlineData("recovered-a-b", false)]
    [InlineData("founded-0-a", true)]
    public void A_recovery_prevails_unless_it_is_a_copy_of_a_member_on_another_host(string former, bool isCopy)
    {
        HostState old = Serving(7, Lineage.Parse(former)!, (1, "a"), (2, "b"), (isCopy ? 3UL : 4, "d"));
        HostState recovered = Serving(7, Lineage.Recovered(old.Lineage, new Random(1)), (3, "c"));

        Assert.Equal(isCopy ? (RivalDecision.Run, RivalDecision.GiveWay) : (RivalDecision.GiveWay, RivalDecision.Run),
            (RivalClusterRules.Decide(old, recovered, isColdStart: false),
                RivalClusterRules.Decide(recovered, old, isColdStart: false)));
    }

    [Theory]
    [InlineData(true, "Retire")]
    [InlineData(false, "Refuse")]
    public void A_member_that_was_removed_from_two_is_no_twin_of_the_remaining_one(bool isRemoved, string expected)
    {
        HostState other = Serving(7, Lineage.Parse("founded-0-a")!, (1, "a")) with { HasRemovedAsker = isRemoved };
        HostState own = other with { PeerUrls = ["b"], HasLeader = false, HasRemovedAsker = false, IsUnlisted = isRemoved };

        Assert.Equal(expected, $"{RivalClusterRules.Decide(own, other, isColdStart: true)}");
    }

    private static HostState Serving(ulong cluster, Lineage lineage, params (ulong Id, string Host)[] members) => new(cluster,
        lineage, [.. members.Select(each => new ClusterMember(each.Id, [each.Host], each.Host, [], false))], [members[0].Host])
    {
        HasLeader = true,
        JoinChecksum = 1,
    };
}
