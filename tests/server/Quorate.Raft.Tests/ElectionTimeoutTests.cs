using Quorate.Raft.Tests.Network;

namespace Quorate.Raft.Tests;

/// <summary>
/// Tests that election timeouts are random, between one and two times the election tick count, so that split votes are rare
/// (spec 08 §19.3, E13 to E15).
/// </summary>
public sealed class ElectionTimeoutTests
{
    private const int ElectionTick = 10;

    [Fact]
    public void Election_timeouts_cover_exactly_one_to_two_times_the_election_tick_count()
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
    public void Five_nodes_seldom_campaign_at_the_same_tick()
    {
        var random = new Random(3);
        int conflicts = Enumerable.Range(0, 1000).Count(_ =>
        {
            int[] ticks = [.. Enumerable.Range(0, 5).Select(_ => TicksToCampaign(random))];
            return ticks.Count(tick => tick == ticks.Min()) > 1;
        });
        Assert.True(conflicts < 300, $"{conflicts} of 1000 elections begin with two candidates");
    }

    private static int TicksToCampaign(Random random)
    {
        var disk = new TestDisk();
        disk.Write(new Append
        {
            Id = 0,
            Snapshot = new Snapshot(SnapshotMetadata.Empty with { ConfState = new ConfState { Voters = [1, 2, 3] } }, default),
            Entries = [],
            MessagesAfter = [],
        });
        var node = new TestNode(1, () => new RaftOptions
        {
            Id = 1,
            ElectionTick = ElectionTick,
            PreVote = false,
            Random = random
        }, disk);
        int ticks = 0;
        while (node.Raft.Role == RaftRole.Follower)
        {
            node.Raft.Tick();
            ticks++;
        }

        return ticks;
    }
}
