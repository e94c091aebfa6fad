using System.Buffers.Binary;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Replication;
using Quorate.Raft.Tests.Network;

namespace Quorate.Raft.Tests.Properties;

/// <summary>Checks Raft's safety invariants (spec 08 §20.4) over a whole test run, including nodes that have crashed.</summary>
internal sealed class Invariants
{
    private readonly Dictionary<ulong, ulong> _leaders = [];
    private readonly Dictionary<ulong, (Entry Entry, ulong Hash, ConfState Configuration)> _applied = [];
    private readonly Dictionary<(ulong Index, ulong Term), ulong> _prefixes = [];
    private readonly Dictionary<ulong, ulong> _readFloor = [];
    private readonly Dictionary<ulong, RaftNode> _incarnations = [];
    private readonly Dictionary<ulong, (ulong Term, ulong Commit, ulong LastIndex, bool Leads)> _before = [];
    private ulong _highestApplied;

    public ulong Committed { get; private set; }

    public int Reads { get; private set; }

    public void Applied(TestNode node, Entry entry)
    {
        if (_applied.TryGetValue(entry.Index, out var first))
        {
            // Every node applies the same entry at an index, and has the same configuration after that entry (invariants N5 and
            // N10 in spec 08 §20.4).
            Assert.True(first.Hash == node.Hash, $"node {node.Id} applied another entry at {entry.Index}@{entry.Term}");
            Assert.True(first.Configuration.Equals(node.Raft.ConfState),
                $"configurations differ at {entry.Index}: {first.Configuration} and {node.Raft.ConfState}");
            return;
        }

        Assert.Equal(_highestApplied + 1, entry.Index);
        _highestApplied = entry.Index;
        _applied[entry.Index] = (entry, node.Hash, node.Raft.ConfState);
    }

    public void Installed(TestNode node, Snapshot snapshot)
    {
        // A snapshot has the state that results from applying the entries up to its index (invariant N13 in spec 08 §20.4).
        Assert.True(_applied.TryGetValue(snapshot.Metadata.Index, out var first), "a snapshot of what nobody applied");
        Assert.Equal(first.Hash, BinaryPrimitives.ReadUInt64LittleEndian(snapshot.Data.Span));
        Assert.Equal(first.Entry.Term, snapshot.Metadata.Term);
        Assert.Equal(first.Configuration, snapshot.Metadata.ConfState);
    }

    public void ReadBegins(ulong read) => _readFloor[read] = Committed;

    public void ReadAnswered(ReadState read)
    {
        Reads++;
        ulong floor = _readFloor[BitConverter.ToUInt64(read.Context.Span)];
        // A read index is at least the highest index that was committed when the read began (invariant N14 in spec 08 §20.4).
        Assert.True(read.Index >= floor, $"a read that began at commit {floor} was answered with {read.Index}");
    }

    /// <summary>
    /// Checks that a node persists its term, vote or log entries before it sends a message that depends on them (invariant N9 in
    /// spec 08 §20.4).
    /// </summary>
    public void Sent(TestNode node, Message message)
    {
        TestDisk disk = node.Disk;
        switch (message.Type)
        {
            case MessageType.VoteResp when !message.Reject:
                HardState durable = disk.HardState;
                Assert.True(durable.Term > message.Term || (durable.Term == message.Term && durable.Vote == message.To),
                    $"{message} before the vote was durable");
                break;
            case MessageType.Vote:
                Assert.True(disk.HardState.Term >= message.Term, $"{message} before the term was durable");
                break;
            case MessageType.AppResp when !message.Reject:
                Assert.True(disk.HardState.Term >= message.Term, $"{message} before the term was durable");
                Assert.True(disk.HardState.Term > message.Term || disk.LastIndex >= message.Index,
                    $"{message} before the entries were durable");
                break;
        }
    }

    public void Check(IEnumerable<TestNode> nodes)
    {
        foreach (TestNode node in nodes)
        {
            if (node.IsUp)
            {
                CheckNode(node);
            }
        }
    }

    private void CheckNode(TestNode node)
    {
        RaftNode raft = node.Raft;
        RaftLog log = raft.LogEntries;
        bool leads = raft.Role == RaftRole.Leader;
        if (_incarnations.GetValueOrDefault(node.Id) == raft && _before.TryGetValue(node.Id, out var before))
        {
            // A node's term never decreases (invariant N8 in spec 08 §20.4).
            Assert.True(raft.Term >= before.Term, "term falls");

            // The commit index never decreases (invariant N6 in spec 08 §20.4).
            Assert.True(log.Committed >= before.Commit, "commit falls");

            // A leader only appends to its log (invariant N2 in spec 08 §20.4).
            Assert.True(!leads || !before.Leads || raft.Term != before.Term || log.LastIndex >= before.LastIndex,
                "a leader's log shrinks");
            if (before == (raft.Term, log.Committed, log.LastIndex, leads))
            {
                return;
            }
        }

        _incarnations[node.Id] = raft;
        _before[node.Id] = (raft.Term, log.Committed, log.LastIndex, leads);
        Assert.True(log.Applied <= log.Applying && log.Applying <= log.Committed && log.Committed <= log.LastIndex,
            "indexes are out of order");
        CheckMatching(log);
        if (leads)
        {
            CheckLeader(node, raft, log);
        }

        Committed = Math.Max(Committed, log.Committed);
    }

    /// <summary>
    /// Checks that two logs with the same term at an index are identical up to that index (invariant N3 in spec 08 §20.4).
    /// </summary>
    private void CheckMatching(RaftLog log)
    {
        ulong? hash = log.CompactedIndex == 0 ? 0
            : _applied.TryGetValue(log.CompactedIndex, out var compacted) ? compacted.Hash
            : null;
        if (hash is null)
        {
            return;
        }

        for (ulong index = log.FirstIndex; index <= log.LastIndex; index++)
        {
            Entry entry = log[index];
            hash = TestNode.Chain(hash.Value, entry);
            if (!_prefixes.TryAdd((index, entry.Term), hash.Value))
            {
                Assert.True(_prefixes[(index, entry.Term)] == hash, $"logs differ at {index}@{entry.Term}");
            }
        }
    }

    private void CheckLeader(TestNode node, RaftNode raft, RaftLog log)
    {
        // Each term has at most one leader (invariant N1 in spec 08 §20.4).
        Assert.True(_leaders.TryAdd(raft.Term, node.Id) || _leaders[raft.Term] == node.Id,
            $"term {raft.Term} has two leaders: {_leaders[raft.Term]} and {node.Id}");

        // A leader has all entries that were committed in earlier terms (invariant N4 in spec 08 §20.4).
        for (ulong index = Math.Max(log.FirstIndex, 1); index <= Math.Min(_highestApplied, log.LastIndex); index++)
        {
            Entry applied = _applied[index].Entry;
            Assert.True(raft.Term < applied.Term || log.TermAt(index) == applied.Term,
                $"leader of {raft.Term} lacks committed {index}@{applied.Term}");
        }

        ulong lastApplied = _highestApplied == 0 ? 0 : _applied[_highestApplied].Entry.Term;
        Assert.True(raft.Term < lastApplied || log.LastIndex >= _highestApplied || raft.Term <= _leaders.Keys.Max() - 1,
            $"leader of {raft.Term} lacks committed entries up to {_highestApplied}");
        foreach (MemberProgress progress in raft.Status().Progress.Values)
        {
            // A follower's match index is below its next index (invariant N12 in spec 08 §20.4).
            Assert.True(progress.Match < progress.Next && progress.Match <= log.LastIndex,
                "match and next are out of order");
        }
    }
}
