using Quorate.Raft.Messages;
using Quorate.Raft.Tests.Network;

namespace Quorate.Raft.Tests;

/// <summary>
/// Tests that election timeouts are random, between one and two times the election tick count, so that split votes are rare
/// (scenarios E13 to E15 of spec 08 §19.3).
/// </summary>
public sealed class ElectionTimeoutTests
{
    private const int ElectionTick = 10;

    [Fact]
    public void Election_timeouts_take_every_value_from_ElectionTick_to_just_below_twice_ElectionTick()
    {
        var random = new Random(1);
        int[] seen = [.. Enumerable.Range(0, 500).Select(_ => TicksToCampaign(random)).Distinct().Order()];
        Assert.Equal(Enumerable.Range(ElectionTick, ElectionTick), seen);
    }

    [Theory]
    [InlineData(5, 0)]
    [InlineData(10, 0.1)]
    [InlineData(13, 0.4)]
    [InlineData(15, 0.6)]
    [InlineData(18, 0.9)]
    [InlineData(20, 1)]
    public void Election_timeouts_are_uniformly_distributed(int elapsed, double expected)
    {
        var random = new Random(2);
        double share = Enumerable.Range(0, 2000).Count(_ => TicksToCampaign(random) <= elapsed) / 2000.0;
        Assert.Equal(expected, share, 0.05);
    }

    [Fact]
    public void Fewer_than_30_percent_of_elections_among_five_nodes_start_with_simultaneous_candidates()
    {
        var random = new Random(3);
        int conflicts = Enumerable.Range(0, 1000).Count(_ =>
        {
            int[] ticks = [.. Enumerable.Range(0, 5).Select(_ => TicksToCampaign(random))];
            return ticks.Count(tick => tick == ticks.Min()) > 1;
        });
        Assert.True(conflicts < 300, $"{conflicts} of 1000 elections begin with two candidates");
    }

    /// <summary>The rival's node id matters only if the two logs are equal.</summary>
    [Fact]
    public void A_candidate_with_a_slow_disk_delays_its_next_campaign_if_a_rival_has_a_newer_log_or_a_higher_id()
    {
        int timeout = TicksToNextCampaign(syncTicks: 0, rivalIndex: 0);

        Assert.Equal(timeout, TicksToNextCampaign(syncTicks: 0, rivalIndex: 1));
        Assert.Equal(2 * timeout, TicksToNextCampaign(syncTicks: 6, rivalIndex: 0));
        Assert.Equal(3 * timeout, TicksToNextCampaign(syncTicks: 6, rivalIndex: 1));
        Assert.Equal(3 * timeout, TicksToNextCampaign(syncTicks: 6, rivalIndex: 0, rivalId: 3));
    }

    [Fact]
    public void Repeated_vote_requests_from_a_rival_candidate_delay_a_nodes_next_campaign_only_once() =>
        Assert.Equal(TicksToNextCampaign(syncTicks: 6, rivalIndex: 1),
            TicksToNextCampaign(syncTicks: 6, rivalIndex: 1, requests: 4));

    [Fact]
    public void A_single_stalled_sync_does_not_delay_the_next_campaign() =>
        Assert.Equal(TicksToNextCampaign(syncTicks: 0, rivalIndex: 0, syncs: 1),
            TicksToNextCampaign(syncTicks: 80, rivalIndex: 0, syncs: 1));

    [Fact]
    public void A_leaderless_node_with_pre_vote_tells_its_term_to_a_candidate_of_an_older_one()
    {
        TestNode node = CreateNode(new Random(5), preVote: true);
        node.Raft.Step(new Message { Type = MessageType.AppResp, From = 3, To = 2, Term = 9 });
        List<Message> sent = [];
        node.Send = (_, message) => sent.Add(message);

        node.Raft.Step(new Message { Type = MessageType.Vote, From = 1, To = 2, Term = 3 });
        node.Work();

        Assert.Equal([(MessageType.VoteResp, 9UL, true)], sent.Select(each => (each.Type, each.Term, each.Reject)));
    }

    /// <param name="syncTicks">How long the candidate's own vote takes to reach its disk.</param>
    /// <param name="rivalIndex">The last index in the rival's log. The candidate's log is empty.</param>
    /// <param name="rivalId">The rival's node id. The candidate's id is 2.</param>
    /// <param name="requests">How many vote requests the rival sends.</param>
    /// <param name="syncs">How many campaigns in a row have such a sync.</param>
    private static int TicksToNextCampaign(int syncTicks, ulong rivalIndex, ulong rivalId = 1, int requests = 1, int syncs = 2)
    {
        TestNode node = CreateNode(new Random(4));
        for (int sync = 0; sync < syncs; sync++)
        {
            node.SlowDisk = true;
            node.Raft.Campaign();
            node.Work();
            for (int tick = 0; tick < syncTicks; tick++)
            {
                node.Raft.Tick();
            }

            node.SlowDisk = false;
            node.Persist();
        }

        ulong term = node.Raft.Term;
        for (int request = 0; request < requests; request++)
        {
            node.Raft.Step(new Message
            {
                Type = MessageType.PreVote,
                From = rivalId,
                To = 2,
                Term = term + 1,
                LogTerm = rivalIndex,
                Index = rivalIndex,
            });
            node.Work();
        }

        int ticks = 0;
        for (; node.Raft.Term == term && ticks < 100 * ElectionTick; ticks++)
        {
            node.Raft.Tick();
        }

        return ticks;
    }

    private static int TicksToCampaign(Random random)
    {
        TestNode node = CreateNode(random);
        int ticks = 0;
        while (node.Raft.Role == RaftRole.Follower)
        {
            node.Raft.Tick();
            ticks++;
        }

        return ticks;
    }

    private static TestNode CreateNode(Random random, bool preVote = false)
    {
        var disk = new TestDisk();
        disk.Write(new Append
        {
            Id = 0,
            Snapshot = new Snapshot(SnapshotMetadata.Empty with { ConfState = new ConfState { Voters = [1, 2, 3] } }, default),
            Entries = [],
            MessagesAfter = [],
        });
        return new TestNode(2, () => new RaftOptions
        {
            Id = 2,
            ElectionTick = ElectionTick,
            PreVote = preVote,
            Random = random,
        }, disk);
    }
}
