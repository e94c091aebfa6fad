using static System.Runtime.InteropServices.CollectionsMarshal;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Consecutive keys with their revisions, in a few arrays. Most keys of a large store are in such runs: a key needs only a few
/// more bytes than its own length, and there are few objects for the garbage collector to visit. Each key has its last put, and
/// may have earlier revisions and a tombstone. A key that is put again gets a history next to the run. The history contains the
/// packed revisions, too, so it is valid for all readers.
/// </summary>
/// <remarks>
/// Readers use no lock. The writer only adds tombstones and complete histories, each with one volatile write. Both belong to a
/// revision that is not yet published, so a reader gets the same result whether it sees them or not. A history is replaced only
/// in a <see cref="Copy"/> that no reader has yet.
/// </remarks>
internal sealed class PackedKeyRun
{
    /// <summary>The fixed memory overhead of a run in bytes: its objects and the headers of its arrays.</summary>
    private const int BaseSize = 450;

    /// <summary>
    /// The bytes that deleting a key adds: its tombstone, and its entry in a <see cref="TombstoneList"/> until the deletion is
    /// committed.
    /// </summary>
    private const int DeletionSize = sizeof(ulong) + sizeof(short);

    private readonly MainRevisionArray _mains;
    private readonly ushort[]? _subs;

    /// <summary>It shares the arrays of <see cref="_mains"/> if <see cref="_versions"/> is null.</summary>
    private readonly MainRevisionArray _created;

    /// <summary>Null if each key was created by its last put.</summary>
    private readonly uint[]? _versions;

    private readonly MainRevisionArray _earlierMains;
    private readonly int[] _earlierSubs;
    private readonly ushort[]? _earlierEnds;
    private RunTombstones? _tombstones;
    private KeyHistory?[]? _histories;
    private DeletedKeySet? _deleted;

    public PackedKeyRun(SortedKeys keys, RunRevisions revisions)
    {
        Keys = keys;
        First = keys[0];
        _mains = new MainRevisionArray(AsSpan(revisions.Mains));
        _subs = AsSpan(revisions.Subs).ContainsAnyExcept((ushort)0) ? [.. revisions.Subs] : null;
        bool hasUpdatedKey = AsSpan(revisions.Versions).ContainsAnyExcept(1u)
            || !AsSpan(revisions.Created).SequenceEqual(AsSpan(revisions.Mains));
        _created = hasUpdatedKey ? new MainRevisionArray(AsSpan(revisions.Created)) : _mains;
        _versions = hasUpdatedKey ? [.. revisions.Versions] : null;
        _earlierMains = new MainRevisionArray(AsSpan(revisions.EarlierMains));
        _earlierSubs = [.. revisions.EarlierSubs];
        _earlierEnds = _earlierSubs.Length > 0 ? [.. revisions.EarlierEnds] : null;
        for (int index = 0; _earlierEnds is not null && index < Count; index++)
        {
            if (EarlierCountAt(index) > 0)
            {
                // A key's second revision makes its first one obsolete.
                CompactableAt = Math.Min(CompactableAt, RevisionAt(index, 1)!.Value.Main);
            }
        }
    }

    public SortedKeys Keys { get; }

    public byte[] First { get; }

    /// <summary>
    /// The epoch (the period between two publications of the index) in which this copy was made; -1 if it is no copy. No reader
    /// has a copy of the current epoch, so the writer may change it in place.
    /// </summary>
    public long Epoch { get; private set; } = -1;

    /// <summary>
    /// Set before the writer replaces this run with a copy or a repacked run. Later revisions of its keys may be missing here.
    /// </summary>
    public bool IsReplaced { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public int Count => _mains.Length;

    /// <summary>The number of tombstones. Only the writer may read it.</summary>
    public int DeletedCount { get; private set; }

    /// <summary>
    /// The lowest revision at which a compaction may remove packed revisions; <c>long.MaxValue</c> if none can become obsolete
    /// yet. Only the writer may read it.
    /// </summary>
    public long CompactableAt { get; private set; } = long.MaxValue;

    /// <summary>The memory of the run in bytes, without its histories. It includes room for deleting all its keys.</summary>
    public long Size => BaseSize + First.Length + Keys.MemorySize + _mains.Bytes + (Count * DeletionSize) + (Count / 8)
        + (sizeof(ushort) * ((_subs?.Length ?? 0) + (_earlierEnds?.Length ?? 0)))
        + (_versions is null ? 0 : _created.Bytes + (sizeof(uint) * Count))
        + _earlierMains.Bytes + (sizeof(int) * _earlierSubs.Length) + (sizeof(ulong) * (_histories?.Length ?? 0));

    /// <summary>
    /// The total length of the keys plus the size of the earlier revisions, in bytes. This is the figure that
    /// <see cref="PackedRunBuilder.MaxBytes"/> limits.
    /// </summary>
    public long UnpackedBytes => Keys.TotalLength + (_earlierSubs.Length * sizeof(ulong));

    /// <summary>The histories that are not also in the tree. Only the writer may read them.</summary>
    public IEnumerable<KeyHistory> OwnHistories => (_histories ?? []).Where(history => history is { IsInTree: false })!;

    public Revision PutAt(int index) => new(_mains[index], _subs?[index] ?? 0, false);

    public long CreatedAt(int index) => _created[index];

    public long VersionAt(int index) => _versions?[index] ?? 1;

    public Revision? TombstoneAt(int index) => Volatile.Read(ref _tombstones)?[index];

    /// <summary>Returns how many packed revisions precede a key's last put.</summary>
    public int EarlierCountAt(int index) => _earlierEnds is null ? 0 : _earlierEnds[index] - EarlierStartAt(index);

    /// <summary>Returns one of the revisions that precede a key's last put, counted from the oldest.</summary>
    public Revision EarlierAt(int index, int position)
    {
        int place = EarlierStartAt(index) + position, sub = _earlierSubs[place];
        return new Revision(_earlierMains[place], sub < 0 ? ~sub : sub, IsTombstone: sub < 0);
    }

    /// <summary>Returns one of a key's packed revisions, counted from the oldest; null beyond the newest.</summary>
    public Revision? RevisionAt(int index, int position) => (position - EarlierCountAt(index)) switch
    {
        < 0 => EarlierAt(index, position),
        0 => PutAt(index),
        1 => TombstoneAt(index),
        _ => null,
    };

    /// <summary>Finds a key's last packed revision before another. Returns false if there is none, or a tombstone.</summary>
    public bool TryGetBefore(int index, Revision end, out Revision revision)
    {
        revision = TombstoneAt(index) is { } tombstone && tombstone.CompareTo(end) < 0 ? tombstone : PutAt(index);
        for (int back = 1; revision.CompareTo(end) >= 0; back++)
        {
            int position = EarlierCountAt(index) - back;
            if (position < 0)
            {
                revision = default;
                return false;
            }

            revision = EarlierAt(index, position);
        }

        return !revision.IsTombstone;
    }

    /// <summary>Returns how many keys before an index have a tombstone at or before a main revision.</summary>
    public int CountDeleted(int end, long at) => Volatile.Read(ref _tombstones)?.Count(end, at) ?? 0;

    /// <inheritdoc cref="DeletedKeySet.Skip"/>
    public int SkipDeleted(int from, int end, long deletedBy) => Volatile.Read(ref _deleted)?.Skip(from, end, deletedBy) ?? from;

    /// <summary>Lets reads from a revision on skip a key. Only the writer may call it.</summary>
    public void NoteDeletion(int index, long revision)
    {
        if (_deleted is null)
        {
            Volatile.Write(ref _deleted, new DeletedKeySet(Count));
        }

        _deleted!.Add(index, revision);
    }

    /// <summary>Whether <see cref="SetTombstone"/> can store a tombstone. Only the writer may call it.</summary>
    public bool CanHold(Revision tombstone) => _tombstones?.Fits(tombstone) ?? RunTombstones.Fits(tombstone, tombstone.Main);

    /// <summary>Deletes a key that has neither a tombstone nor a history. Only the writer may call it.</summary>
    public void SetTombstone(int index, Revision tombstone)
    {
        if (_tombstones is null)
        {
            Volatile.Write(ref _tombstones, new RunTombstones(Count, tombstone.Main));
        }

        DeletedCount++;
        NoteDeletion(index, tombstone.Main);
        CompactableAt = Math.Min(CompactableAt, tombstone.Main);
        _tombstones!.Set(index, tombstone);
    }

    /// <summary>The number of keys that have a history. Only the writer may read it.</summary>
    public int HistoryCount { get; private set; }

    /// <summary>
    /// The bytes of packed earlier revisions that are redundant, because their key has a history that contains them too. Only the
    /// writer may read it.
    /// </summary>
    public int UnusedBytes { get; private set; }

    /// <summary>
    /// Returns the history that replaces a key's packed revisions; null if it has none. A key gets one when it is put again after
    /// packing, but normally not when it is only deleted.
    /// </summary>
    public KeyHistory? HistoryAt(int index) =>
        Volatile.Read(ref _histories) is { } histories ? Volatile.Read(ref histories[index]) : null;

    /// <summary>Sets the history of a key. Only the writer may call it.</summary>
    public void SetHistory(int index, KeyHistory history)
    {
        if (_histories is null)
        {
            Volatile.Write(ref _histories, new KeyHistory?[Count]);
        }

        if (_histories![index] is null)
        {
            (HistoryCount, UnusedBytes) = (HistoryCount + 1, UnusedBytes + (EarlierCountAt(index) * sizeof(ulong)));
        }

        Volatile.Write(ref _histories[index], history);
    }

    /// <summary>
    /// Returns a run that shares this one's packed data but has its own array of histories, and marks this run as replaced.
    /// </summary>
    public PackedKeyRun Copy(long epoch)
    {
        var copy = (PackedKeyRun)MemberwiseClone();
        copy._histories = _histories?.ToArray();
        copy.Epoch = epoch;
        IsReplaced = true;
        return copy;
    }

    private int EarlierStartAt(int index) => index == 0 ? 0 : _earlierEnds![index - 1];
}
