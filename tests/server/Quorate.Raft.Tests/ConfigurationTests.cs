using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Tests.Conversations;
using Quorate.Raft.Verification;

namespace Quorate.Raft.Tests;

/// <summary>
/// Tests the rules for Raft configuration changes (the cases with single changes in spec 08 §19.10). In the test data, v adds a
/// voter, l adds a learner, r removes a member and u updates one.
/// </summary>
public sealed class ConfigurationTests
{
    [Theory]
    [InlineData("", "l1", "removed all voters")]
    [InlineData("", "v1", "voters=(1)")]
    [InlineData("", "v1 v1 v2 l1 r1 r1 r4", "voters=(2)")]
    [InlineData("", "v1 v2 l1", "voters=(2) learners=(1)")]
    [InlineData("1,2/3", "r1 r2", "removed all voters")]
    [InlineData("1,2/3", "l1 l2", "removed all voters")]
    [InlineData("1,2/3", "l2 l3 l4 l5", "voters=(1) learners=(2 3 4 5)")]
    [InlineData("1,2,3", "l1 v1", "voters=(1 2 3)")]
    [InlineData("1,2,3", "l2", "voters=(1 3) learners=(2)")]
    [InlineData("1,2,3", "l2 v2 l2", "voters=(1 3) learners=(2)")]
    [InlineData("1", "v2 u1", "voters=(1 2)")]
    [InlineData("1", "u1 u2 u3", "voters=(1)")]
    [InlineData("", "v1 r0 v0 l0", "voters=(1)")]
    public void A_sequence_of_membership_changes_gives_the_expected_voters_and_learners_or_the_expected_error(
        string start, string steps, string expected)
    {
        string outcome;
        try
        {
            outcome = steps.Split(' ').Select(Conversation.ParseChange)
                .Aggregate(Parse(start), (configuration, change) => configuration.Apply(change)).ToConfState().ToString();
        }
        catch (RaftFatalException refusal)
        {
            outcome = refusal.Message;
        }

        Assert.Equal(expected, outcome);
    }

    [Fact]
    public void A_node_does_not_start_from_a_joint_configuration()
    {
        var state = new ConfState { Voters = [1], VotersOutgoing = [1, 2, 3] };

        RaftFatalException refusal = Assert.Throws<RaftFatalException>(() =>
            new RaftNode(new RaftOptions { Id = 1, Random = new Random(1) }, default, new RaftLog(0, 0, []), state));

        Assert.Equal("cannot restore the joint configuration voters=(1)&&(1 2 3)", refusal.Message);
    }

    private static Configuration Parse(string text)
    {
        string[] halves = text.Split('/');
        return Configuration.From(new ConfState { Voters = Ids(halves[0]), Learners = halves.Length > 1 ? Ids(halves[1]) : [] });
    }

    private static ulong[] Ids(string text) => text.Length == 0 ? [] : [.. text.Split(',').Select(ulong.Parse)];
}
