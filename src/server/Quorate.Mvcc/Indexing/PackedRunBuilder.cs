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
    private readonly List<ulong> _earlier = [];
    private readonly List<ushort> _earlierEnds = new(length);
    private readonly List<(int Index, Revision Tombstone)> _tombstones = [];
    private readonly List<int> _ends = new(length);
    private readonly List<(Revision Revision, long Created, long Version)> _revisions = new(length);
    private readonly List<(int Index, KeyHistory History)> _histories = [];
    private byte[] _keys = new byte[length * 32];
    private int _length;
    private long _lowest = long.MaxValue;
    private long _highest;

    /// <summary>
    /// Whether a run can hold the revisions of a key. There must be at most <c>MaxRevisions</c>, the last put must be followed by
    /// at most one tombstone, and the numbers must fit into the run's arrays. An empty list passes, because <c>Add</c> skips it.
    /// </summary>
    public static bool CanPack(ReadOnlySpan<Revision> revisions, long created, long version)
    {
        if (revisions.Length is 0 or > MaxRevisions)
        {
            return revisions.IsEmpty;
        }

        foreach (Revision revision in revisions.Length > 1 ? revisions : default)
        {
            if (!PackedRevision.Fits(revision))
            {
                return false;
            }
        }

        return revisions switch
        {
            [.., { IsTombstone: false, Sub: >= 0 and <= ushort.MaxValue }, { IsTombstone: true }] => true,
            [.., { IsTombstone: false, Sub: >= 0 and <= ushort.MaxValue } put] =>
                version is >= 0 and <= uint.MaxValue && created >= 0 && put.Main - created is >= 0 and < uint.MaxValue / 2,
            _ => false,
        };
    }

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
        foreach (ulong bits in history is null ? run.EarlierAt(index) : default)
        {
            _copied[count++] = PackedRevision.Decode(bits);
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
        int put = revisions.Length - (isDeleted ? 2 : 1);
        Revision revision = revisions[put];

        // The create revision and version of a deleted key are never read. Give it the values of a newly created key, for which a
        // run needs no extra arrays.
        (created, version) = isDeleted ? (revision.Main, 1) : (created, version);

        // A run stores revisions as 32-bit offsets from its lowest one. The create revision is never above the main revision, so
        // it sets the lower bound. It can be far below: it is 0 in a row that "etcdutl snapshot restore" has written.
        long lowest = Math.Min(_lowest, created), highest = Math.Max(_highest, revision.Main);
        if (_ends.Count == length || _length + (_earlier.Count * sizeof(ulong)) >= MaxBytes || highest - lowest > uint.MaxValue)
        {
            EndRun();
            (lowest, highest) = (created, revision.Main);
        }

        (_lowest, _highest) = (lowest, highest);
        if (_length + size > _keys.Length)
        {
            Array.Resize(ref _keys, Math.Max(_length + size, _keys.Length * 2));
        }

        Span<byte> room = _keys.AsSpan(_length, size);
        _length += size;
        _ends.Add(_length);
        _revisions.Add((revision, created, version));
        foreach (Revision earlier in revisions[..put])
        {
            _earlier.Add(PackedRevision.Encode(earlier));
        }

        _earlierEnds.Add((ushort)_earlier.Count);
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

        var revisions = new (uint, ushort, uint, uint)[_revisions.Count];
        for (int index = 0; index < revisions.Length; index++)
        {
            (Revision revision, long created, long version) = _revisions[index];
            revisions[index] = ((uint)(revision.Main - _lowest), (ushort)revision.Sub, (uint)(created - _lowest), (uint)version);
        }

        var run = new PackedKeyRun(new SortedKeys(_keys.AsSpan(0, _length), CollectionsMarshal.AsSpan(_ends)), _lowest, revisions,
            CollectionsMarshal.AsSpan(_earlier), CollectionsMarshal.AsSpan(_earlierEnds));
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
        _earlier.Clear();
        _earlierEnds.Clear();
        _ends.Clear();
        _revisions.Clear();
        _length = 0;
        (_lowest, _highest) = (long.MaxValue, 0);
    }
}
