using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Verification;

namespace Quorate.Raft.Tests;

/// <summary>
/// Tests the in-memory Raft log, including how it tracks which entries are on disk (spec 08 §8.9). Covers the test scenarios
/// L01 to L03, L09, L19 to L28, L36 and L37 of spec 08 §19.5.
/// </summary>
public sealed class RaftLogTests
{
    [Theory]
    [InlineData("1,2,3", 2, 4, true)]
    [InlineData("1,2,3", 3, 4, true)]
    [InlineData("1,2,3", 4, 4, true)]
    [InlineData("1,2,3", 4, 2, false)]
    [InlineData("1,2,3", 2, 3, false)]
    [InlineData("1,2,3", 3, 3, true)]
    [InlineData("1,2,3", 4, 3, true)]
    public void IsUpToDate_compares_Raft_logs_by_last_term_and_then_by_last_index(
        string terms, ulong index, ulong term, bool expected) =>
        Assert.Equal(expected, Log(terms).IsUpToDate(index, term));

    [Theory]
    [InlineData("1@1 2@2 3@3 4@4 5@4", "1,2,3,4,4")]
    [InlineData("3@3 4@4 5@4", "1,2,3,4,4")]
    [InlineData("2@2 3@3", "1,2,3")]
    [InlineData("2@2", "1,2,3")]
    [InlineData("2@4 3@4", "1,4,4")]
    [InlineData("1@1 2@2 3@4", "1,2,4")]
    public void Appending_entries_from_the_leader_truncates_the_log_only_at_the_first_conflict(
        string entries, string expected)
    {
        RaftLog log = Log("1,2,3");
        log.Merge(Entries(entries));
        Assert.Equal(expected, string.Join(',', log.Slice(1, log.LastIndex, ulong.MaxValue).Select(entry => entry.Term)));
    }

    [Fact]
    public void Appending_an_entry_that_conflicts_with_a_committed_entry_throws_RaftFatalException()
    {
        RaftLog log = Log("1,2,3");
        log.CommitTo(1);
        Assert.Equal("entry 1 conflict with committed entry [committed(1)]",
            Assert.Throws<RaftFatalException>(() => log.Merge(Entries("1@4"))).Message);
    }

    [Fact]
    public void The_commit_index_never_decreases_and_never_exceeds_the_last_index()
    {
        RaftLog log = Log("1,2,3");
        log.CommitTo(2);
        log.CommitTo(1);
        Assert.Equal(2UL, log.Committed);
        Assert.Equal("tocommit(4) is out of range [lastIndex(3)]. Was the raft log corrupted, truncated, or lost?",
            Assert.Throws<RaftFatalException>(() => log.CommitTo(4)).Message);
    }

    [Fact]
    public void TermAt_returns_a_term_only_for_indexes_from_the_compacted_index_to_the_last_index()
    {
        RaftLog log = Log(string.Join(',', Enumerable.Repeat(1, 1000)));
        log.CommitTo(1000);
        log.AppliedTo(1000);
        log.Compact(500);
        Assert.Null(log.TermAt(499));
        Assert.Equal(1UL, log.TermAt(500));
        Assert.Equal(1UL, log.TermAt(1000));
        Assert.Null(log.TermAt(1001));
        Assert.Throws<RaftFatalException>(() => log.Slice(500, 600, ulong.MaxValue));
        Assert.Throws<RaftFatalException>(() => log.Slice(999, 1001, ulong.MaxValue));
        log.Append(new Entry(1, 1001, EntryType.Normal, default));
        Assert.Equal(1001UL, log.LastIndex);
    }

    [Fact]
    public void Slice_returns_as_many_entries_as_fit_its_byte_limit_but_at_least_one()
    {
        RaftLog log = Log(string.Join(',', Enumerable.Repeat(1, 100)));
        ulong size = (ulong)RaftWire.SizeOf(log[50]);
        (ulong, int)[] cases = [(0UL, 1), (size - 1, 1), (size, 1), ((2 * size) - 1, 1), (2 * size, 2), (5 * size, 5)];
        foreach ((ulong limit, int count) in cases)
        {
            Entry[] slice = log.Slice(50, 100, limit);
            Assert.Equal(Enumerable.Range(50, count).Select(i => (ulong)i), slice.Select(entry => entry.Index));
        }
    }

    [Fact]
    public void Completing_the_disk_write_of_an_overwritten_entry_does_not_mark_its_replacement_as_durable()
    {
        // Scenario D05 of spec 08: while entry 2 of term 1 is being written to disk, the leaders of terms 2 and 3 overwrite it.
        RaftLog log = Log("1");
        log.Append(new Entry(1, 2, EntryType.Normal, default));
        ulong first = log.DequeueUnsent().AppendId;
        log.Merge(Entries("2@2"));
        ulong second = log.DequeueUnsent().AppendId;
        log.Merge(Entries("2@3"));
        log.Appended(first);
        Assert.Equal(1UL, log.Durable);
        log.Appended(second);
        Assert.Equal(1UL, log.Durable);
        log.Appended(log.DequeueUnsent().AppendId);
        Assert.Equal(2UL, log.Durable);
    }

    [Fact]
    public void A_disk_write_started_before_a_snapshot_arrived_does_not_mark_later_entries_as_durable()
    {
        RaftLog log = Log("1,1");
        log.Merge(Entries("3@1 4@1 5@1"));
        ulong before = log.DequeueUnsent().AppendId;
        log.Restore(new Snapshot(new SnapshotMetadata(4, 2, ConfState.Empty), default));
        log.Merge(Entries("5@2"));
        log.CommitTo(5);
        (ulong after, Entry[] entries, Snapshot? snapshot) = log.DequeueUnsent();
        Assert.Equal([5UL], entries.Select(entry => entry.Index));
        log.Appended(before);
        Assert.Equal(4UL, log.Durable);
        Assert.False(log.HasCommitted(100));
        Assert.True(log.Appended(after));
        Assert.NotNull(snapshot);
        Assert.Equal([5UL], log.DequeueCommitted(100).Select(entry => entry.Index));
    }

    [Fact]
    public void DequeueCommitted_limits_the_total_size_of_the_entries_that_are_being_applied()
    {
        RaftLog log = Log("1,1,1,1,1");
        ulong size = (ulong)RaftWire.SizeOf(log[1]);
        log.CommitTo(5);
        Assert.Equal([1UL, 2], log.DequeueCommitted(2 * size).Select(entry => entry.Index));
        Assert.False(log.HasCommitted(2 * size));
        Assert.Empty(log.DequeueCommitted(2 * size));
        log.AppliedTo(1);
        Assert.Equal([3UL], log.DequeueCommitted(2 * size).Select(entry => entry.Index));
        log.AppliedTo(3);
        Assert.Equal([4UL, 5], log.DequeueCommitted(2 * size).Select(entry => entry.Index));
        Assert.Throws<RaftFatalException>(() => log.AppliedTo(2));
        Assert.Throws<RaftFatalException>(() => log.AppliedTo(6));
    }

    [Fact]
    public void The_RaftLog_constructor_rejects_entries_with_an_index_gap_or_with_decreasing_terms()
    {
        Assert.Throws<RaftFatalException>(() => new RaftLog(0, 0, Entries("1@1 3@1")));
        Assert.Throws<RaftFatalException>(() => new RaftLog(0, 0, Entries("1@2 2@1")));
        Assert.Throws<RaftFatalException>(() => new RaftLog(4, 2, Entries("5@1")));
    }

    private static RaftLog Log(string terms) =>
        new(0, 0, terms.Split(',').Select((term, i) => new Entry(ulong.Parse(term), (ulong)i + 1, EntryType.Normal, default)));

    private static Entry[] Entries(string text) =>
        [.. text.Split(' ').Select(word => word.Split('@')).Select(parts =>
            new Entry(ulong.Parse(parts[1]), ulong.Parse(parts[0]), EntryType.Normal, default))];
}
