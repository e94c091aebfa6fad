using Quorate.Raft.Replication;
using Quorate.Raft.Verification;

namespace Quorate.Raft.Tests;

/// <summary>
/// Tests the leader's progress record and in-flight window for a follower (scenarios G01 to G12 of spec 08 §19.8).
/// </summary>
public sealed class ProgressTests
{
    [Theory]
    [InlineData(2, false, 3, 5)]
    [InlineData(3, false, 3, 5)]
    [InlineData(4, true, 4, 5)]
    [InlineData(5, true, 5, 6)]
    public void An_accepted_append_advances_the_match_and_next_indexes(ulong index, bool isNews, ulong match, ulong next)
    {
        Progress progress = Probe(3, 5);
        Assert.Equal(isNews, progress.Accept(index));
        Assert.Equal((match, next), (progress.Match, progress.Next));
    }

    [Theory]
    [InlineData(ProgressState.Replicate, 5, 10, 5, 5, false, 10)]
    [InlineData(ProgressState.Replicate, 5, 10, 4, 4, false, 10)]
    [InlineData(ProgressState.Replicate, 5, 10, 9, 9, true, 6)]
    [InlineData(ProgressState.Probe, 0, 10, 5, 5, false, 10)]
    [InlineData(ProgressState.Probe, 0, 10, 9, 9, true, 9)]
    [InlineData(ProgressState.Probe, 0, 10, 9, 2, true, 3)]
    [InlineData(ProgressState.Probe, 0, 10, 9, 0, true, 1)]
    [InlineData(ProgressState.Probe, 0, 2, 1, 1, true, 1)]
    [InlineData(ProgressState.Probe, 0, 1, 0, 0, true, 1)]
    [InlineData(ProgressState.Probe, 5, 10, 9, 2, true, 6)]
    internal void A_rejected_append_lowers_the_next_index_but_keeps_it_above_the_match_index(
        ProgressState state, ulong match, ulong next, ulong rejected, ulong hint, bool isGenuine, ulong expected)
    {
        Progress progress = state == ProgressState.Probe ? Probe(match, next) : Replicate(match, next);
        Assert.Equal(isGenuine, progress.Reject(rejected, hint));
        Assert.Equal(expected, progress.Next);
        Assert.True(progress.Match < progress.Next);
    }

    /// <summary>
    /// The next index becomes the follower's match index plus one, or the index of a delivered snapshot plus one.
    /// </summary>
    [Fact]
    public void Probing_starts_at_the_first_entry_that_the_follower_is_not_known_to_have()
    {
        Progress replicate = Replicate(1, 5);
        replicate.BecomeProbe();
        Assert.Equal((ProgressState.Probe, 2UL), (replicate.State, replicate.Next));

        Progress arrived = Probe(1, 5), failed = Probe(1, 5);
        arrived.BecomeSnapshot(10);
        arrived.BecomeProbe();
        Assert.Equal(11UL, arrived.Next);
        failed.BecomeSnapshot(10);
        failed.SnapshotFailed();
        failed.BecomeProbe();
        Assert.Equal(2UL, failed.Next);
    }

    [Fact]
    public void The_inflight_window_is_freed_up_to_the_acknowledged_index()
    {
        var window = new Inflights(10, 0);
        for (ulong i = 0; i < 10; i++)
        {
            window.Add(i, 100 + i);
        }

        Assert.True(window.IsFull);
        Assert.Throws<RaftFatalException>(() => window.Add(10, 1));
        foreach ((ulong acknowledged, int left) in new[] { (0UL, 9), (4UL, 5), (8UL, 1) })
        {
            window.FreeTo(acknowledged);
            Assert.Equal(left, window.Count);
        }

        window.FreeTo(3);
        Assert.Equal(1, window.Count);
    }

    [Theory]
    [InlineData(8, 400, 4)]
    [InlineData(8, 406, 4)]
    [InlineData(15, 408, 5)]
    [InlineData(15, 0, 15)]
    public void The_inflight_window_is_full_at_its_message_limit_or_its_byte_limit(int size, ulong bytes, int expected)
    {
        var window = new Inflights(size, bytes);
        ulong i = 0;
        for (; !window.IsFull; i++)
        {
            window.Add(i, 100 + i);
        }

        Assert.Equal(expected, window.Count);
        if (bytes == 400)
        {
            window.FreeTo(2);
            for (int more = 0; more < 3; more++, i++)
            {
                Assert.False(window.IsFull);
                window.Add(i, 100 + i);
            }

            Assert.True(window.IsFull);
        }
    }

    private static Progress Probe(ulong match, ulong next)
    {
        var progress = new Progress(new Inflights(256, 0), next);
        progress.Reset(match, next);
        return progress;
    }

    private static Progress Replicate(ulong match, ulong next)
    {
        Progress progress = Probe(match, next);
        progress.BecomeReplicate();
        progress.SentEntries((int)(next - match - 1), 0);
        return progress;
    }
}
