using System.Runtime.InteropServices;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The index of all keys in order. Most keys are packed into runs (<see cref="PackedRunList"/>). A packed key that is put again
/// gets a history next to its run, and a new key gets one in the <see cref="KeyHistoryTree"/>. Histories are quick to change but
/// large, so the <see cref="IndexPacker"/> moves them into runs when there are many.
/// </summary>
/// <remarks>
/// One writer changes the index, and readers use no lock. They read the published view, which the writer replaces with a volatile
/// write after each complete change. Compaction and packing never remove anything from a published node, run or history; they
/// replace it with a copy. So a view keeps every revision that it had, whatever is compacted later.
/// </remarks>
internal sealed class KeyIndex
{
    /// <summary>The number of keys that <see cref="Walk"/> takes from one view.</summary>
    private const int KeysPerView = 1024;

    private readonly List<Revision> _unpacked = [];

    /// <summary>
    /// The numbers of the runs that have received tombstones since <see cref="_packed"/> was created. Its counts of deleted keys
    /// are updated for them at the next publication.
    /// </summary>
    private readonly List<int> _uncounted = [];

    private KeyHistoryCache _recent = new();
    private KeyHistoryTree _tree = new();
    private PackedRunList _packed;
    private KeyIndexView _published;
    private IndexGarbageTotals _garbage = new(new object(), 0, 0);
    private long _runBytes;

    /// <summary>An upper bound of the size of the largest history, in bytes.</summary>
    private long _largest;

    /// <summary>
    /// The size in bytes of the largest history that was changed or compacted since <see cref="BeginCompaction"/>. A compaction
    /// visits all histories, so at its end this replaces <c>_largest</c>, which could otherwise never fall.
    /// </summary>
    private long _largestLately;

    /// <param name="runs">Runs without histories, in the order of their keys.</param>
    /// <param name="histories">The keys that are in no run.</param>
    public KeyIndex(PackedKeyRun[] runs, IEnumerable<KeyHistory> histories)
    {
        foreach (KeyHistory history in histories)
        {
            _tree.Insert(history);
            Adopt(history);
        }

        (_packed, _runBytes) = (new PackedRunList(runs), runs.Sum(run => run.Size));
        _published = ViewSince(0);
        _tree.Epoch++;
    }

    /// <summary>The current view for readers.</summary>
    public KeyIndexView Published => Volatile.Read(ref _published);

    /// <summary>
    /// The view of the writer, which includes the change in progress. It must not be used to count keys, because the counts of
    /// deleted keys are updated only by <c>Publish</c>.
    /// </summary>
    public KeyIndexView Working => new(_tree.Root, _packed, 0);

    /// <summary>
    /// The memory in bytes that the index needs. It includes room to delete all keys, and for the copy of one history that
    /// growing, compacting or loading it makes. Any thread may read it.
    /// </summary>
    public long Bytes => _runBytes + HistoryBytes + _largest;

    /// <summary>An estimate of the bytes that packing all histories would save. Any thread may read it.</summary>
    public long PackableBytes => HistoryCount * KeyHistory.BaseSize;

    public long HistoryBytes { get; private set; }

    public long HistoryCount { get; private set; }

    /// <summary>Makes all changes visible to readers. The writer calls it when a change is complete.</summary>
    /// <param name="revision">
    /// The revision of the store once the change is complete. If the change needs a new view, that view applies from this
    /// revision on.
    /// </param>
    public void Publish(long revision)
    {
        _packed = _uncounted.Count > 0 ? _packed.Recount(_uncounted) : _packed;
        _uncounted.Clear();
        if (_published.Changed != _tree.Root || _published.Packed != _packed)
        {
            Volatile.Write(ref _published, ViewSince(revision));
        }

        _tree.Epoch++;
    }

    /// <summary>
    /// Returns the keys of a range for a long job on any thread. It switches to the newest view at intervals, because holding one
    /// view would keep all runs alive that are repacked meanwhile. The result may therefore include keys that were created after
    /// the walk began, and lack revisions that a compaction has removed since.
    /// </summary>
    public IEnumerable<FoundKey> Walk(byte[] from, byte[]? below)
    {
        List<FoundKey> keys = [];
        for (byte[]? next = from; next is not null; next = keys.Count == KeysPerView ? [.. keys[^1].Key, 0] : null)
        {
            keys.Clear();
            keys.AddRange(Published.Range(next, below).Take(KeysPerView));
            foreach (FoundKey key in keys)
            {
                yield return key;
            }
        }
    }

    /// <summary>Finds a key for the writer, with the change in progress.</summary>
    public FoundKey? Find(ReadOnlySpan<byte> key) => _recent.Find(key) is { } history ? new FoundKey(history) : Working.Find(key);

    /// <summary>Returns the history of a key for <see cref="Add"/>. Creates it if it does not exist.</summary>
    public KeyHistory GetOrAdd(ReadOnlySpan<byte> key) => _recent.Find(key)
        ?? (_tree.Root.Find(key) is { } found ? _recent.Add(found) : UnpackOrAdd(key));

    /// <summary>Adds the next revision of a key.</summary>
    public void Add(KeyHistory history, Revision revision, long created, long version)
    {
        Require(history.Count == 0 || history.Newest.CompareTo(revision) < 0, "a key's revisions would not rise");
        if (history.IsLive == revision.IsTombstone)
        {
            // A live key is deleted, or a key that is not live is put. That changes KeyHistory.Surplus, the history's part in the
            // count of live keys. The tree adds up the surpluses, so the history must be in it. Insert it before the change: a
            // node that splits adds up the surpluses of its histories, and would count this one twice.
            if (!history.IsInTree)
            {
                _tree.Insert(history);
                if (history.IsCountedInRun && _packed.TryFind(history.Key, out PackedKeyRun? run, out int index))
                {
                    run!.NoteDeletion(index, revision.Main);
                }
            }

            _tree.Count(history.Key, revision);
        }

        long before = history.Size;
        history.Add(revision, created, version);

        // Most changes fit into the history's array. Other threads read the sizes often, so needless writes are expensive.
        if (history.Size != before)
        {
            HistoryBytes += Measure(history) - before;
        }
    }

    /// <summary>Deletes a live key that the writer has found during this change.</summary>
    public void Delete(in FoundKey key, Revision tombstone)
    {
        if (key.Place is not (PackedKeyRun run, int index) || !run.CanHold(tombstone))
        {
            Add(key.Place.Holder as KeyHistory ?? GetOrAdd(key.Key), tombstone, 0, 0);
            return;
        }

        Require(key.Newest.CompareTo(tombstone) < 0, "a key's revisions would not rise");
        run.SetTombstone(index, tombstone);
        if (_uncounted is not [.., int last] || _packed[last] != run)
        {
            _uncounted.Add(_packed.RunOf(run.First));
        }
    }

    /// <summary>
    /// Starts to measure the largest history anew, so that the memory estimate <c>Bytes</c> can fall after a compaction. The
    /// caller must pass each history to <see cref="Compact"/> before it calls <see cref="EndCompaction"/>.
    /// </summary>
    public void BeginCompaction() => _largestLately = 0;

    public void EndCompaction() => _largest = _largestLately;

    /// <summary>
    /// Replaces a history by one without the revisions that a compaction at <paramref name="at"/> makes obsolete, or removes it
    /// if nothing is left of an unpacked key. The history must not have been replaced already.
    /// </summary>
    public void Compact(KeyHistory history, long at)
    {
        KeyHistory? left = history.Compact(at);
        if (left == history)
        {
            Measure(history);
            return;
        }

        Drop(history);
        if (left is null)
        {
            _tree.Remove(history);
            return;
        }

        Adopt(left);
        if (left.IsInTree)
        {
            _tree.Replace(left);
        }

        if (left.IsPacked)
        {
            _packed = _packed == _published.Packed ? _packed.Copy() : _packed;
            PackedKeyRun run = _packed.Own(_packed.RunOf(left.Key), _tree.Epoch);
            run.SetHistory(run.Keys.LowerBound(left.Key), left);
        }
    }

    /// <summary>
    /// Replaces the run with the given number by <paramref name="runs"/>, and removes the histories in <paramref name="packed"/>,
    /// whose remaining revisions are in those new runs.
    /// </summary>
    public void Replace(int number, IReadOnlyList<PackedKeyRun> runs, List<KeyHistory> packed)
    {
        PackedKeyRun? old = number < _packed.RunCount ? _packed[number] : null;
        _runBytes += runs.Sum(run => run.Size) - (old?.Size ?? 0);
        _garbage = _garbage.With(old);
        old?.IsReplaced = true;
        _packed = _packed.With(number, runs);
        _uncounted.Clear();
        foreach (KeyHistory history in packed)
        {
            Drop(history);
            if (history.IsInTree)
            {
                _tree.Remove(history);
            }
        }
    }

    /// <summary>Checks the totals by which reads count keys and skip deleted ones. The writer may ask between changes.</summary>
    public bool IsConsistent(long revision)
    {
        IEnumerable<Revision> LiveKeys(long deletedBy) =>
            Published.Range([], null, deletedBy).Where(key => key.IsLive).Select(key => key.Newest);

        return _tree.Root.HasTrueTotals() && LiveKeys(revision).SequenceEqual(LiveKeys(-1))
            && LiveKeys(revision).Count() == Published.Live;
    }

    /// <summary>Forgets all keys, to make room for the index of another database.</summary>
    public void Clear()
    {
        (_tree, _packed, _recent, _garbage) = (new(), PackedRunList.Empty, new(), new(new object(), 0, 0));
        (_runBytes, HistoryBytes, HistoryCount, _largest) = (0, 0, 0, 0);
        Publish(0);
    }

    private KeyIndexView ViewSince(long revision) =>
        new(_tree.Root, _packed, revision) { Garbage = _garbage.WithNodes(_tree.CopiedNodes), Bytes = _runBytes + HistoryBytes };

    private KeyHistory UnpackOrAdd(ReadOnlySpan<byte> key)
    {
        if (!_packed.TryFind(key, out PackedKeyRun? run, out int index))
        {
            var added = new KeyHistory(key.ToArray());
            _tree.Insert(added);
            return Adopt(added);
        }

        if (run!.HistoryAt(index) is { } known)
        {
            return _recent.Add(known);
        }

        _unpacked.Clear();
        new FoundKey(run, index).CopyRevisions(long.MaxValue, _unpacked, out long created, out long version);
        var history = KeyHistory.Of(key.ToArray(), CollectionsMarshal.AsSpan(_unpacked), created, version);
        (history.IsPacked, history.IsCountedInRun) = (true, history.IsLive);
        long before = run.Size;
        run.SetHistory(index, history);
        _runBytes += run.Size - before;
        return Adopt(history);
    }

    private KeyHistory Adopt(KeyHistory history)
    {
        (HistoryCount, HistoryBytes) = (HistoryCount + 1, HistoryBytes + Measure(history));
        return history;
    }

    private void Drop(KeyHistory history)
    {
        (HistoryCount, HistoryBytes) = (HistoryCount - 1, HistoryBytes - history.Size);
        _garbage = _garbage.With(history);
        _recent.Forget(history.Key);
        history.IsReplaced = true;
    }

    private long Measure(KeyHistory history)
    {
        long size = history.Size;
        (_largest, _largestLately) = (Math.Max(_largest, size), Math.Max(_largestLately, size));
        return size;
    }
}
