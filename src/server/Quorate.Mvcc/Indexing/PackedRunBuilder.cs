using System.Runtime.InteropServices;

namespace Quorate.Mvcc.Indexing;

/// <summary>Packs keys into runs. The keys must be added in order.</summary>
/// <param name="length">The intended number of keys per run.</param>
internal sealed class PackedRunBuilder(int length)
{
    /// <summary>The maximum number of keys in a run.</summary>
    public const int MaxKeys = 2048;

    /// <summary>
    /// A run ends once its keys and their earlier revisions take this many bytes. Packing copies whole runs, so this limits the
    /// work of one step.
    /// </summary>
    public const int MaxBytes = 448 * 1024;

    /// <summary>
    /// A key with more revisions than this is not packed, because its next put would have to copy them all back into a history.
    /// </summary>
    public const int MaxRevisions = 32;

    private readonly Revision[] _copied = new Revision[MaxRevisions + 1];
    private readonly List<PackedKeyRun> _runs = [];
    private readonly List<(int Index, Revision Tombstone)> _tombstones = [];
    private readonly List<int> _ends = new(length);
    private readonly RunRevisions _revisions = new(length);
    private readonly List<(int Index, KeyHistory History)> _histories = [];
    private byte[] _keys = new byte[length * 32];
    private int _length;

    /// <summary>
    /// Whether a run can hold the revisions of a key. There must be at most <c>MaxRevisions</c>, the last put must be followed by
    /// at most one tombstone, and the sub-revisions and the version must fit into the run's arrays. Main revisions always do. An
    /// empty list passes, because <c>Add</c> skips it.
    /// </summary>
    public static bool CanPack(ReadOnlySpan<Revision> revisions, long version) => revisions switch
    {
        [] => true,
        { Length: > MaxRevisions } => false,
        [.., { IsTombstone: false, Sub: >= 0 and <= ushort.MaxValue }, { IsTombstone: true } tombstone] =>
            RunTombstones.Fits(tombstone, tombstone.Main),
        [.., { IsTombstone: false, Sub: >= 0 and <= ushort.MaxValue }] => version is >= 0 and <= uint.MaxValue,
        _ => false,
    };

    /// <summary>Adds a key, for which <see cref="CanPack"/> must hold. A key without revisions is skipped.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<Revision> revisions, long created, long version)
    {
        if (!revisions.IsEmpty)
        {
            key.CopyTo(Next(key.Length, revisions, created, version));
        }
    }

    /// <summary>Adds a key of another run, without the revisions that a compaction has removed.</summary>
    public void Add(PackedKeyRun run, int index, long compacted)
    {
        // If the key has a history, that has all its revisions, so the earlier ones are not copied. The new run keeps only the
        // last put and the tombstone, which it needs to count its live keys.
        KeyHistory? history = run.HistoryAt(index);
        int count = 0;
        for (int earlier = history is null ? run.EarlierCountAt(index) : 0; count < earlier; count++)
        {
            _copied[count] = run.EarlierAt(index, count);
        }

        _copied[count++] = run.PutAt(index);
        if (run.TombstoneAt(index) is { } tombstone)
        {
            _copied[count++] = tombstone;
        }

        ReadOnlySpan<Revision> kept = _copied.AsSpan(0, count);
        kept = history is null && count > 1 ? Revision.KeptOf(kept, compacted) : kept;
        if (!kept.IsEmpty)
        {
            run.Keys.CopyTo(index, Next(run.Keys.LengthAt(index), kept, run.CreatedAt(index), run.VersionAt(index)));
        }

        if (history is not null)
        {
            _histories.Add((_ends.Count - 1, history));
        }
    }

    public IReadOnlyList<PackedKeyRun> Build()
    {
        EndRun();
        return _runs;
    }

    /// <summary>
    /// Records the revisions of the next key, in a new run if the current one cannot take them. Returns the space into which the
    /// caller must copy the key's bytes.
    /// </summary>
    private Span<byte> Next(int size, ReadOnlySpan<Revision> revisions, long created, long version)
    {
        bool isDeleted = revisions[^1].IsTombstone;
        ReadOnlySpan<Revision> untilPut = isDeleted ? revisions[..^1] : revisions;

        // The create revision and version of a deleted key are never read. Give it the values of a newly created key, for which a
        // run needs no extra arrays.
        (created, version) = isDeleted ? (untilPut[^1].Main, 1) : (created, version);

        bool isFull = _ends.Count == length || _length + (_revisions.EarlierMains.Count * sizeof(ulong)) >= MaxBytes;
        if (isFull || (isDeleted && _tombstones is [var first, ..] && !RunTombstones.Fits(revisions[^1], first.Tombstone.Main)))
        {
            EndRun();
        }

        if (_length + size > _keys.Length)
        {
            Array.Resize(ref _keys, Math.Max(_length + size, _keys.Length * 2));
        }

        Span<byte> room = _keys.AsSpan(_length, size);
        _length += size;
        _ends.Add(_length);
        _revisions.Add(untilPut, created, version);
        if (isDeleted)
        {
            _tombstones.Add((_ends.Count - 1, revisions[^1]));
        }

        return room;
    }

    private void EndRun()
    {
        if (_ends.Count == 0)
        {
            return;
        }

        var run = new PackedKeyRun(new SortedKeys(_keys.AsSpan(0, _length), CollectionsMarshal.AsSpan(_ends)), _revisions);
        _tombstones.ForEach(each => run.SetTombstone(each.Index, each.Tombstone));
        foreach ((int index, KeyHistory history) in _histories)
        {
            run.SetHistory(index, history);
            if (history is { IsInTree: true, IsCountedInRun: true })
            {
                // Every view with this run finds the key in its tree, so the revision of the deletion does not matter.
                run.NoteDeletion(index, revision: 0);
            }
        }

        _runs.Add(run);
        _histories.Clear();
        _tombstones.Clear();
        _ends.Clear();
        _revisions.Clear();
        _length = 0;
    }
}
