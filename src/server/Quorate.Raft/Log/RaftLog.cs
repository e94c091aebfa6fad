using Quorate.Raft.Messages;
using Quorate.Raft.Verification;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft.Log;

/// <summary>
/// The part of the replicated log that is in memory: all entries after <see cref="CompactedIndex"/>. It also tracks which entries
/// are durable, committed and applied. The disk acknowledges whole appends, not single entries: an acknowledgement of entries
/// that were overwritten in the meantime must not make their replacements look durable (spec 08 §8.9).
/// </summary>
/// <remarks>
/// An entry is handed out for applying only when it is both committed and durable on this member. The first condition means that
/// no leader can overwrite it. The second means that the host's stored state is never ahead of its log after a crash. Entries are
/// replaced only above <see cref="Committed"/>, and dropped only up to <see cref="Applied"/> or in favour of a snapshot that
/// covers them.
/// </remarks>
internal sealed class RaftLog
{
    private readonly List<Entry> _entries = [];
    private readonly Queue<OutstandingAppend> _outstanding = [];

    /// <summary>
    /// Indexes of configuration changes in ascending order. A change is removed once a commit index that covers it is durable, or
    /// when its entry is overwritten or replaced by a received snapshot.
    /// </summary>
    private readonly List<ulong> _changes = [];

    private ulong _handedOut;
    private ulong _lastAppendId;
    private ulong _applyingBytes;
    private ulong _sliceFrom;
    private ulong _sliceLimit;
    private Entry[] _slice = [];

    /// <param name="compactedIndex">The index of the last entry before the log: that of the snapshot, or 0 for a new log.</param>
    /// <param name="compactedTerm">The term of that entry.</param>
    /// <param name="entries">The entries after it. All of them are durable.</param>
    public RaftLog(ulong compactedIndex, ulong compactedTerm, IEnumerable<Entry> entries)
    {
        CompactedIndex = compactedIndex;
        CompactedTerm = compactedTerm;
        foreach (Entry entry in entries)
        {
            Require(entry.Index == LastIndex + 1, $"the log has a gap: entry {entry.Index} follows {LastIndex}");
            Require(entry.Term >= LastTerm, $"terms decrease: entry {entry.Index} has {entry.Term} after {LastTerm}");
            Add(entry);
        }

        Durable = _handedOut = LastIndex;
        Committed = Applying = Applied = compactedIndex;
    }

    /// <summary>The index of the entry before the first one. Its term is known as well.</summary>
    public ulong CompactedIndex { get; private set; }

    public ulong CompactedTerm { get; private set; }

    public ulong FirstIndex => CompactedIndex + 1;

    public ulong LastIndex => CompactedIndex + (ulong)_entries.Count;

    /// <summary>The memory that the entries use, in bytes.</summary>
    public long Bytes { get; private set; }

    public ulong LastTerm => _entries.Count > 0 ? _entries[^1].Term : CompactedTerm;

    /// <summary>
    /// The index up to which the present entries are on disk. It falls when entries are overwritten. A received snapshot sets it
    /// to the snapshot's index at once, although the <see cref="PendingSnapshot"/> is not written yet.
    /// </summary>
    public ulong Durable { get; private set; }

    public ulong Committed { get; private set; }

    /// <summary>
    /// The commit index that this member acts on: no entry beyond it is applied, and a leader tells its followers no higher one.
    /// It lags behind <see cref="Committed"/> while the commit of a configuration change is not yet durable here. Reason: a
    /// removed member shuts down as soon as it learns of its removal. If this member then crashed and restarted with the old
    /// configuration, it would wait forever for the vote of the removed member.
    /// </summary>
    public ulong Settled => IsCommitToBeSynced ? _changes[0] - 1 : Committed;

    /// <summary>Whether a configuration change is committed but the commit index that covers it is not yet durable.</summary>
    public bool IsCommitToBeSynced => _changes.Count > 0 && _changes[0] <= Committed;

    /// <summary>The last entry that may be applied: it is committed, and durable on this member.</summary>
    private ulong Applicable => Math.Min(Settled, Durable);

    /// <summary>The index of the last entry that the host was given to apply, by itself or as part of a snapshot.</summary>
    public ulong Applying { get; private set; }

    /// <summary>The last entry that the host has reported as applied.</summary>
    public ulong Applied { get; private set; }

    /// <summary>A received snapshot that the host has not yet made durable.</summary>
    public Snapshot? PendingSnapshot { get; private set; }

    /// <summary>Whether <see cref="PendingSnapshot"/> was handed to the host.</summary>
    public bool PendingSnapshotHandedOut { get; private set; }

    public bool HasUnsent => _handedOut < LastIndex || (PendingSnapshot is not null && !PendingSnapshotHandedOut);

    /// <summary>The term of an entry; null below <see cref="CompactedIndex"/> and above <see cref="LastIndex"/>.</summary>
    public ulong? TermAt(ulong index)
    {
        if (index == CompactedIndex)
        {
            return CompactedTerm;
        }

        return index < CompactedIndex || index > LastIndex ? null : _entries[(int)(index - FirstIndex)].Term;
    }

    public Entry this[ulong index] => _entries[(int)(index - FirstIndex)];

    public bool Matches(ulong index, ulong term) => TermAt(index) == term;

    public bool IsUpToDate(ulong index, ulong term) => term > LastTerm || (term == LastTerm && index >= LastIndex);

    /// <summary>
    /// Returns the entries from one index to another, both inclusive, up to <paramref name="maxSize"/> bytes in encoded form, but
    /// at least one entry if the range is not empty. Callers must not change the array: the last result is cached, because the
    /// disk and all members usually need the same entries.
    /// </summary>
    public Entry[] Slice(ulong from, ulong through, ulong maxSize)
    {
        if (from > through)
        {
            return [];
        }

        Require(from >= FirstIndex && through <= LastIndex, $"slice [{from},{through}] out of bound [{FirstIndex},{LastIndex}]");
        if (through == LastIndex && from == _sliceFrom && maxSize == _sliceLimit)
        {
            return _slice;
        }

        int start = (int)(from - FirstIndex), count = 0;
        ulong size = 0;
        for (int i = start; i <= (int)(through - FirstIndex); i++)
        {
            size += (ulong)RaftWire.SizeOf(_entries[i]);
            if (count > 0 && size > maxSize)
            {
                break;
            }

            count++;
        }

        var slice = new Entry[count];
        _entries.CopyTo(start, slice, 0, count);
        if (through == LastIndex)
        {
            (_sliceFrom, _sliceLimit, _slice) = (from, maxSize, slice);
        }

        return slice;
    }

    /// <summary>Appends a new entry at the end of the leader's log.</summary>
    public void Append(in Entry entry)
    {
        Require(entry.Index == LastIndex + 1, $"append of {entry.Index} after {LastIndex}");
        Add(entry);
        ClearSlice();
    }

    /// <summary>
    /// Appends entries on a follower whose log matches the leader's up to the first of them. Replaces the log from the first
    /// conflicting entry on. If nothing conflicts, entries after the given ones stay (spec 08 §8.2).
    /// </summary>
    public void Merge(IReadOnlyList<Entry> entries)
    {
        for (int i = 0; i < entries.Count; i++)
        {
            Entry entry = entries[i];
            if (Matches(entry.Index, entry.Term))
            {
                continue;
            }

            Require(entry.Index > Committed, $"entry {entry.Index} conflict with committed entry [committed({Committed})]");
            Truncate(entry.Index);
            for (; i < entries.Count; i++)
            {
                Append(entries[i]);
            }
        }
    }

    public void CommitTo(ulong index)
    {
        if (index > Committed)
        {
            Committed = index <= LastIndex ? index : throw MissingEntries(index);
        }
    }

    /// <summary>
    /// Returns the last configuration change, and the index of the change before it. Returns null unless both are uncommitted.
    /// </summary>
    internal (ulong Previous, Entry Last)? FindUncommittedChanges() =>
        _changes is [.., ulong previous, ulong last] && previous > Committed ? (previous, this[last]) : null;

    private RaftFatalException MissingEntries(ulong committed) =>
        new($"tocommit({committed}) is out of range [lastIndex({LastIndex})]. Was the raft log corrupted, truncated, or lost?")
        {
            LogLacksEntries = true,
        };

    /// <summary>
    /// Records that a commit index is durable. Returns true if it covers a configuration change that no durable commit index
    /// covered before.
    /// </summary>
    public bool CommitIsDurable(ulong index)
    {
        int firstLater = _changes.FindIndex(change => change > index);
        int settled = firstLater < 0 ? _changes.Count : firstLater;
        _changes.RemoveRange(0, settled);
        return settled > 0;
    }

    /// <summary>Replaces the log with a snapshot from the leader.</summary>
    public void Restore(Snapshot snapshot)
    {
        Require(snapshot.Metadata.Index > Committed, $"snapshot {snapshot.Metadata.Index} is behind committed {Committed}");
        _entries.Clear();
        Bytes = 0;
        _changes.Clear();
        ClearSlice();
        LimitOutstanding(snapshot.Metadata.Index);
        CompactedIndex = snapshot.Metadata.Index;
        CompactedTerm = snapshot.Metadata.Term;
        Committed = snapshot.Metadata.Index;
        // No entry is left to write, and the durable log will begin with the snapshot. Nothing is handed out for applying until
        // the snapshot is written.
        Durable = _handedOut = snapshot.Metadata.Index;
        PendingSnapshot = snapshot;
        PendingSnapshotHandedOut = false;
    }

    /// <summary>
    /// Returns the entries and the snapshot that the host must write next. The host acknowledges each batch with
    /// <see cref="Appended"/>, in the same order.
    /// </summary>
    public (ulong AppendId, Entry[] Entries, Snapshot? Snapshot) DequeueUnsent()
    {
        Snapshot? snapshot = PendingSnapshotHandedOut ? null : PendingSnapshot;
        PendingSnapshotHandedOut = PendingSnapshot is not null;
        Entry[] entries = Slice(_handedOut + 1, LastIndex, ulong.MaxValue);
        _handedOut = LastIndex;
        ulong id = ++_lastAppendId;
        _outstanding.Enqueue(new OutstandingAppend(id, LastIndex, snapshot));
        return (id, entries, snapshot);
    }

    /// <summary>
    /// Records that the oldest outstanding append is durable. Returns true if it contained the pending snapshot.
    /// </summary>
    public bool Appended(ulong appendId)
    {
        Require(_outstanding.TryDequeue(out OutstandingAppend? append) && append.Id == appendId,
            $"append {appendId} was acknowledged out of order");
        if (append!.LastIndex > Durable)
        {
            Durable = append.LastIndex;
        }

        if (append.Snapshot is null || !ReferenceEquals(append.Snapshot, PendingSnapshot))
        {
            return false;
        }

        PendingSnapshot = null;
        PendingSnapshotHandedOut = false;
        // The host still has to install the snapshot. It reports that through AppliedTo before it applies any later entry.
        Applying = Math.Max(Applying, append.Snapshot.Metadata.Index);
        return true;
    }

    /// <summary>
    /// Whether there are entries to hand out for applying, and fewer than <paramref name="maxApplying"/> encoded bytes are being
    /// applied. It is false while a received snapshot is not yet durable.
    /// </summary>
    public bool HasCommitted(ulong maxApplying) =>
        PendingSnapshot is null && Applying < Applicable
        && (_applyingBytes < maxApplying || _applyingBytes == 0);

    /// <summary>
    /// Returns the next entries to apply, so that at most <paramref name="maxApplying"/> encoded bytes are being applied. If any
    /// room is left, it returns at least one entry, even one that exceeds the limit.
    /// </summary>
    public Entry[] DequeueCommitted(ulong maxApplying)
    {
        if (!HasCommitted(maxApplying))
        {
            return [];
        }

        Entry[] entries = Slice(Applying + 1, Applicable, maxApplying - Math.Min(maxApplying, _applyingBytes));
        Applying = entries[^1].Index;
        foreach (Entry entry in entries)
        {
            _applyingBytes += (ulong)RaftWire.SizeOf(entry);
        }

        return entries;
    }

    /// <summary>
    /// Records that the host has applied all entries up to an index. Returns the payload of the entries that were not reported
    /// before, in bytes.
    /// </summary>
    public ulong AppliedTo(ulong index)
    {
        Require(index >= Applied && index <= Committed,
            $"applied({index}) is out of range [prevApplied({Applied}), committed({Committed})]");
        ulong payload = 0, size = 0;
        for (ulong each = Math.Max(Applied + 1, FirstIndex); each <= index; each++)
        {
            Entry entry = this[each];
            payload += (ulong)entry.Data.Length;
            size += (ulong)RaftWire.SizeOf(entry);
        }

        Applied = index;
        Applying = Math.Max(Applying, index);
        _applyingBytes = Applied == Applying ? 0 : _applyingBytes - Math.Min(size, _applyingBytes);
        return payload;
    }

    /// <summary>
    /// Drops the entries up to an index, which must be applied. The term of the last dropped entry stays known.
    /// </summary>
    public void Compact(ulong index)
    {
        if (index <= CompactedIndex)
        {
            return;
        }

        Require(index <= Applied, $"compaction to {index} passes applied {Applied}");
        ulong term = TermAt(index)!.Value;
        RemoveEntries(0, (int)(index - CompactedIndex));
        ClearSlice();
        CompactedIndex = index;
        CompactedTerm = term;
    }

    /// <summary>
    /// Returns the lowest index after which the entries use no more than <paramref name="bytes"/> bytes of memory. It stops at
    /// <see cref="Applied"/> even if more remain, because unapplied entries must not be dropped.
    /// </summary>
    public ulong FindCompaction(long bytes)
    {
        long left = Bytes;
        ulong index = CompactedIndex;
        while (left > bytes && index < Applied)
        {
            left -= InMemory(this[++index]);
        }

        return index;
    }

    /// <summary>Estimates the memory of an entry in bytes: its payload plus a fixed overhead.</summary>
    private static long InMemory(in Entry entry) => entry.Data.Length + 64;

    private void RemoveEntries(int start, int count)
    {
        for (int index = start; index < start + count; index++)
        {
            Bytes -= InMemory(_entries[index]);
        }

        _entries.RemoveRange(start, count);
    }

    private void Add(in Entry entry)
    {
        _entries.Add(entry);
        Bytes += InMemory(entry);
        if (entry.Type != EntryType.Normal)
        {
            _changes.Add(entry.Index);
        }
    }

    private void Truncate(ulong from)
    {
        if (from <= LastIndex)
        {
            int start = (int)(from - FirstIndex);
            RemoveEntries(start, _entries.Count - start);
            _changes.RemoveAll(change => change >= from);
            ClearSlice();
            LimitOutstanding(from - 1);
            Durable = Math.Min(Durable, from - 1);
            _handedOut = Math.Min(_handedOut, from - 1);
        }
    }

    private void ClearSlice() => (_sliceFrom, _slice) = (0, []);

    /// <summary>
    /// Keeps the acknowledgements of appends that are still being written from marking any entry above an index as durable. The
    /// entries that these appends have there were removed, and others may take their indexes.
    /// </summary>
    private void LimitOutstanding(ulong above)
    {
        foreach (OutstandingAppend append in _outstanding)
        {
            append.LastIndex = Math.Min(append.LastIndex, above);
        }
    }

    private sealed class OutstandingAppend(ulong id, ulong lastIndex, Snapshot? snapshot)
    {
        public ulong Id => id;

        public ulong LastIndex { get; set; } = lastIndex;

        public Snapshot? Snapshot => snapshot;
    }
}
