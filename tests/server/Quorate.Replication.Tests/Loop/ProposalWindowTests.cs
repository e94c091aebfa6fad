using Quorate.Replication.Loop;

namespace Quorate.Replication.Tests.Loop;

/// <summary>
/// Tests ProposalWindow, the adaptive limit on the bytes that a member has proposed but not yet applied. The Raft log is
/// simulated: a write has a fixed latency, or takes longer if the pending writes exceed the log's throughput.
/// </summary>
public sealed class ProposalWindowTests
{
    private const long MaxSize = 128 << 20;

    /// <summary>The throughput of the simulated log, in bytes per millisecond.</summary>
    private const double Rate = 100_000;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(5)]
    public void Write_latency_stays_low_on_a_fast_disk_even_if_several_members_propose_at_full_speed(int members)
    {
        ProposalWindow[] windows = Windows(members, idleLatency: 1);
        Assert.InRange(Flood(windows, fixedTime: 1, rounds: 2000).Max(round => round.Latency), 1, 14);
    }

    [Theory]
    [InlineData(5, 5)]
    [InlineData(100, 100)]
    [InlineData(1, 50)]
    public void The_limit_on_pending_proposals_allows_full_throughput_even_if_commits_are_slow(double before, double after)
    {
        ProposalWindow[] windows = Windows(3, before);
        Flood(windows, before, rounds: 100);
        List<(double Latency, long Cost)> rounds = Flood(windows, after, rounds: 1000);
        Assert.InRange(rounds.Sum(round => round.Cost) / rounds.Sum(round => round.Latency), 0.9 * Rate, 1.01 * Rate);
        Assert.InRange(rounds.Max(round => round.Latency), after, (2 * after) + 5);
    }

    [Fact]
    public void Write_latency_under_load_becomes_low_again_after_a_slow_disk_becomes_fast()
    {
        ProposalWindow[] windows = Windows(3, idleLatency: 1);
        Flood(windows, fixedTime: 50, rounds: 300);
        Assert.InRange(Flood(windows, fixedTime: 1, rounds: 300)[^1].Latency, 1, 10);
    }

    [Fact]
    public void Occasional_disk_stalls_do_not_raise_the_limit_on_pending_proposals()
    {
        ProposalWindow[] windows = Windows(1, idleLatency: 1);
        for (int stall = 0; stall < 20; stall++)
        {
            windows[0].EndRound(TimeSpan.FromSeconds(1), cost: 1000, wasFull: false);
            Assert.InRange(Flood(windows, fixedTime: 1, rounds: 20).Max(round => round.Latency), 1, 10);
            Idle(windows, latency: 1);
        }
    }

    [Fact]
    public void Write_throughput_recovers_quickly_after_each_disk_stall()
    {
        ProposalWindow[] windows = Windows(1, idleLatency: 10);
        Flood(windows, fixedTime: 10, rounds: 20);
        for (int stall = 0; stall < 20; stall++)
        {
            Flood(windows, fixedTime: 100, rounds: 1);
            Assert.InRange(Flood(windows, fixedTime: 10, rounds: 3)[^1].Cost, 20 * Rate, 25 * Rate);
        }
    }

    [Fact]
    public void A_few_slow_writes_in_a_row_do_not_raise_the_limit_on_pending_proposals()
    {
        // Write latencies in milliseconds, as they occur with large values on an overloaded processor.
        int[] latencies = [12, 21, 34, 27, 44, 23];
        ProposalWindow window = Windows(1, idleLatency: 2)[0];
        for (int round = 0; round < 60; round++)
        {
            window.EndRound(TimeSpan.FromMilliseconds(latencies[round % latencies.Length]), cost: 500_000, wasFull: true);
            Assert.Equal(ProposalWindow.MinSize, window.Size);
        }
    }

    [Fact]
    public void The_limit_on_pending_proposals_does_not_grow_unless_it_is_reached() =>
        Assert.Equal(ProposalWindow.MinSize, Windows(1, idleLatency: 100)[0].Size);

    private static ProposalWindow[] Windows(int members, double idleLatency)
    {
        ProposalWindow[] windows = [.. Enumerable.Range(0, members).Select(_ => new ProposalWindow(() => MaxSize))];
        Idle(windows, idleLatency);
        return windows;
    }

    private static void Idle(ProposalWindow[] windows, double latency)
    {
        for (int round = 0; round < 60; round++)
        {
            Array.ForEach(windows, window => window.EndRound(TimeSpan.FromMilliseconds(latency), cost: 1000, wasFull: false));
        }
    }

    /// <summary>
    /// Simulates members that always propose as many bytes as their ProposalWindow allows. Times are in milliseconds.
    /// </summary>
    private static List<(double Latency, long Cost)> Flood(ProposalWindow[] windows, double fixedTime, int rounds)
    {
        var results = new List<(double, long)>();
        for (int round = 0; round < rounds; round++)
        {
            long cost = windows.Sum(window => window.Size);
            double latency = Math.Max(fixedTime, cost / Rate);
            Array.ForEach(windows, window => window.EndRound(TimeSpan.FromMilliseconds(latency), cost, wasFull: true));
            results.Add((latency, cost));
        }

        return results;
    }
}
