namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The keys that the <c>IndexLoader</c> has merged so far. Each run is released as soon as it has been read, so merging further
/// rows into them needs no second copy of the index.
/// </summary>
/// <param name="histories">The keys that are in no run, in order.</param>
internal sealed class MergedKeyReader(Queue<PackedKeyRun> runs, Queue<KeyHistory> histories) : ISortedKeyReader
{
    private byte[] _key = [];
    private int _keyLength;
    private int _nextInRun;
    private FoundKey _current;

    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    /// <summary>
    /// The memory in bytes of all runs and histories when this reader was created. It does not fall as they are read.
    /// </summary>
    public long Bytes { get; } = runs.Sum(run => (long)run.Size) + histories.Sum(history => (long)history.Size);

    public bool MoveNext()
    {
        if (runs.TryPeek(out PackedKeyRun? run) && _nextInRun == run.Count)
        {
            runs.Dequeue();
            runs.TryPeek(out run);
            _nextInRun = 0;
        }

        if (run is not null)
        {
            MoveTo(new FoundKey(run, _nextInRun));
        }

        if (histories.TryPeek(out KeyHistory? history) && (run is null || Key.SequenceCompareTo(history.Key) > 0))
        {
            MoveTo(new FoundKey(histories.Dequeue()));
            return true;
        }

        _nextInRun++;
        return run is not null;
    }

    public (long Created, long Version, long? Lease) Read(List<Revision> revisions)
    {
        _current.CopyRevisions(long.MaxValue, revisions, out long created, out long version);
        _current = default; // A long history must be gone before the loader copies the list.
        return (created, version, null);
    }

    /// <summary>Returns all keys as an index, instead of reading them.</summary>
    public KeyIndex ToIndex() => new([.. runs], histories);

    private void MoveTo(FoundKey entry)
    {
        (_current, _keyLength) = (entry, entry.KeyLength);
        _key = entry.KeyLength > _key.Length ? new byte[entry.KeyLength] : _key;
        entry.CopyKey(_key);
    }
}
