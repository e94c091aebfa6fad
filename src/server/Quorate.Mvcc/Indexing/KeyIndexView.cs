namespace Quorate.Mvcc.Indexing;

/// <summary>
/// A view of all keys for readers: the packed runs, and the tree of histories. Its set of keys never changes. The writer still
/// appends later revisions to those keys, which readers ignore.
/// </summary>
/// <param name="since">The first revision to which the view applies.</param>
internal sealed class KeyIndexView(KeyHistoryTreeNode changed, PackedRunList packed, long since)
{
    public KeyHistoryTreeNode Changed => changed;

    public PackedRunList Packed => packed;

    public long Since => since;

    /// <summary>The totals of the memory that the index had replaced by copies when it published this view.</summary>
    public IndexGarbageTotals Garbage { get; init; }

    /// <summary>
    /// The memory of the index when this view was published, as in <see cref="KeyIndex.Bytes"/> but without the room for copies.
    /// </summary>
    public long Bytes { get; init; }

    /// <summary>
    /// The number of keys that exist at the revisions for which this view is the published one. Creating or deleting a key always
    /// leads to a new view.
    /// </summary>
    public long Live => changed.Surplus + packed.Count - packed.DeletedCount;

    public FoundKey? Find(ReadOnlySpan<byte> key)
    {
        if (changed.Find(key) is { } history)
        {
            return new FoundKey(history);
        }

        return packed.TryFind(key, out PackedKeyRun? run, out int index) ? new FoundKey(run!, index) : null;
    }

    /// <summary>
    /// Returns the number of live keys in a range without visiting each key. The end <paramref name="below"/> is exclusive, or
    /// null for an open range. <paramref name="at"/> must be a revision at which this view was the published one.
    /// </summary>
    public long CountLive(byte[] from, byte[]? below, long at) =>
        Math.Max(0, (below is null ? Live : LiveBelow(below, at)) - LiveBelow(from, at));

    /// <summary>
    /// Returns the number of entries that <see cref="Range"/> passes, without visiting them. That includes deleted keys until
    /// they are compacted. A key that is both packed and in the tree counts twice.
    /// </summary>
    public long CountEntries(ReadOnlySpan<byte> from, byte[]? below) =>
        Math.Max(0, (below is null ? changed.Size + packed.Count : EntriesBelow(below)) - EntriesBelow(from));

    /// <summary>
    /// Returns the keys of a range in order. <paramref name="below"/> is the exclusive end; null for an open range.
    /// </summary>
    /// <param name="deletedBy">
    /// Keys that exist neither at this revision nor at a later one of this view may be left out, and long stretches of them are.
    /// </param>
    public IEnumerable<FoundKey> Range(byte[] from, byte[]? below, long deletedBy = -1)
    {
        using IEnumerator<KeyHistory> histories = changed.Range(from, below, deletedBy).GetEnumerator();
        bool more = histories.MoveNext();
        int first = packed.RunOf(from), last = below is null ? packed.RunCount - 1 : packed.RunOf(below);
        for (int number = first; number <= last && number < packed.RunCount; number++)
        {
            PackedKeyRun run = packed[number];
            int index = number == first ? run.Keys.LowerBound(from) : 0;
            int end = number == last && below is not null ? run.Keys.LowerBound(below) : run.Count;
            while (index < end)
            {
                int next = more ? Math.Min(run.Keys.LowerBound(histories.Current.Key), end) : end;
                for (; index < next && (index = run.SkipDeleted(index, next, deletedBy)) < next; index++)
                {
                    yield return new FoundKey(run, index);
                }

                if (index < end)
                {
                    KeyHistory history = histories.Current;
                    yield return new FoundKey(history);
                    more = histories.MoveNext();
                    index += history.IsPacked ? 1 : 0;
                }
            }
        }

        for (; more; more = histories.MoveNext())
        {
            yield return new FoundKey(histories.Current);
        }
    }

    /// <summary>
    /// Returns the histories for a compaction: first those in the tree, and then those of packed keys, so some are returned
    /// twice. It begins at the key <paramref name="from"/>, in the second part if <paramref name="isInRun"/> is true.
    /// </summary>
    /// <remarks>
    /// A compaction may continue its walk in a later view without missing a history, because only compaction and packing take
    /// histories out of the tree or a run, and packing drops obsolete revisions too.
    /// </remarks>
    public IEnumerable<(KeyHistory History, bool IsInRun)> Histories(byte[] from, bool isInRun)
    {
        foreach (KeyHistory history in isInRun ? [] : changed.Range(from, null))
        {
            yield return (history, false);
        }

        from = isInRun ? from : [];
        for (int number = packed.RunOf(from); number < packed.RunCount; number++)
        {
            PackedKeyRun run = packed[number];
            for (int index = run.Keys.LowerBound(from); run.HistoryCount > 0 && index < run.Count; index++)
            {
                if (run.HistoryAt(index) is { } history)
                {
                    yield return (history, true);
                }
            }
        }
    }

    private long EntriesBelow(ReadOnlySpan<byte> key) => changed.SizeBelow(key) + packed.CountBelow(key);

    private long LiveBelow(byte[] key, long at) => changed.SurplusBelow(key, at) + packed.CountLiveBelow(key, at);
}
