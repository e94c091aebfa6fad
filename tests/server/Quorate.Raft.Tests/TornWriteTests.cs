using Quorate.Raft.Log;
using Quorate.Raft.Messages;

namespace Quorate.Raft.Tests;

/// <summary>Tests restarts after a crash that has kept the entries of the last write, and lost its commit index.</summary>
public sealed class TornWriteTests
{
    /// <summary>With the voters 1 to 3, members 2 and 3 could elect a leader, while 1, 4 and 5 have another.</summary>
    [Fact]
    public void A_member_with_two_changes_beyond_its_commit_index_applies_the_first_before_it_campaigns()
    {
        var log = new RaftLog(0, 0, [new Entry(1, 1, EntryType.Normal, default), Adding(4, index: 2), Adding(5, index: 3)]);
        var node = new RaftNode(new RaftOptions { Id = 3, Random = new Random(1) }, new HardState(1, 1, 1), log,
            new ConfState { Voters = [1, 2, 3] });

        node.Campaign();
        Assert.Equal((RaftRole.Follower, 2UL), (node.Role, log.Committed));

        node.Appended(node.DequeueReady().Append!);
        Entry change = Assert.Single(node.DequeueReady().Committed);
        node.ApplyConfChange(RaftWire.DecodeConfChange(change.Data));
        node.Applied(change.Index);
        node.Campaign();
        Assert.Equal([1UL, 2UL, 4UL], node.DequeueReady().Append!.MessagesAfter.Select(request => request.To));
    }

    /// <summary>Go etcd leaves such a log if a start with --force-new-cluster fails.</summary>
    [Fact]
    public void Removals_that_no_leader_has_appended_stay_uncommitted()
    {
        Entry[] removals = [.. new ulong[] { 1, 2 }.Select(voter => new Entry(1, voter + 1, EntryType.ConfChange,
            RaftWire.Encode(new ConfChange(0, ConfChangeType.RemoveNode, voter, default))))];
        var log = new RaftLog(0, 0, [new Entry(1, 1, EntryType.Normal, default), .. removals]);
        var node = new RaftNode(new RaftOptions { Id = 3, Random = new Random(1) }, new HardState(1, 1, 1), log,
            new ConfState { Voters = [1, 2, 3] });

        node.Campaign();

        Assert.Equal(1UL, log.Committed);
    }

    private static Entry Adding(ulong voter, ulong index) =>
        new(1, index, EntryType.ConfChange, RaftWire.Encode(new ConfChange(Id: index, ConfChangeType.AddNode, voter, default)));
}
