namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The list of all packed runs, in the order of their keys. It does not change once it is published: <see cref="With"/> and
/// <see cref="Copy"/> create new ones.
/// </summary>
internal sealed class PackedRunList
{
    private const int RunsPerBlock = 64;

    private readonly PackedKeyRun[] _runs;
    private readonly long[] _before;

    /// <summary>
    /// The number of tombstones that each run had when this list was made, as running totals within blocks of <c>RunsPerBlock</c>
    /// runs. A deletion makes a new list, which recounts only the affected blocks and shares the others.
    /// </summary>
    private readonly int[][] _deleted;

    public PackedRunList(PackedKeyRun[] runs)
        : this(runs, new long[runs.Length + 1], new int[(runs.Length + RunsPerBlock - 1) / RunsPerBlock][], 0)
    {
        for (int index = 0; index < runs.Length; index++)
        {
            _before[index + 1] = _before[index] + runs[index].Count;
            if (index % RunsPerBlock == 0)
            {
                DeletedCount += (_deleted[index / RunsPerBlock] = CountBlock(index / RunsPerBlock))[^1];
            }
        }
    }

    private PackedRunList(PackedKeyRun[] runs, long[] before, int[][] deleted, long deletedCount) =>
        (_runs, _before, _deleted, DeletedCount) = (runs, before, deleted, deletedCount);

    public static PackedRunList Empty { get; } = new([]);

    /// <summary>The number of keys in all runs.</summary>
    public long Count => _before[^1];

    public int RunCount => _runs.Length;

    /// <summary>How many of the keys have a tombstone in their run.</summary>
    public long DeletedCount { get; }

    public PackedKeyRun this[int run] => _runs[run];

    /// <summary>Returns the first key of a run; null after the last run.</summary>
    public byte[]? FirstOf(int run) => run < _runs.Length ? _runs[run].First : null;

    /// <summary>Returns the run to which a key belongs. A key before all others belongs to the first run.</summary>
    public int RunOf(ReadOnlySpan<byte> key)
    {
        int low = 0, high = _runs.Length - 1;
        while (low < high)
        {
            int middle = (low + high + 1) >>> 1;
            if (key.SequenceCompareTo(_runs[middle].First) < 0)
            {
                high = middle - 1;
            }
            else
            {
                low = middle;
            }
        }

        return low;
    }

    public bool TryFind(ReadOnlySpan<byte> key, out PackedKeyRun? found, out int index)
    {
        if (_runs.Length > 0)
        {
            found = _runs[RunOf(key)];
            index = found.Keys.LowerBound(key);
            return found.Keys.IsAt(index, key);
        }

        (found, index) = (null, 0);
        return false;
    }

    /// <summary>Returns the number of packed keys before the given one.</summary>
    public long CountBelow(ReadOnlySpan<byte> key)
    {
        if (_runs.Length == 0)
        {
            return 0;
        }

        int run = RunOf(key);
        return _before[run] + _runs[run].Keys.LowerBound(key);
    }

    /// <summary>
    /// Like <see cref="CountBelow"/>, but without deleted keys. The stored counts of tombstones do not include later deletions,
    /// so <paramref name="at"/> must be a revision at which this list was the published one.
    /// </summary>
    public long CountLiveBelow(ReadOnlySpan<byte> key, long at)
    {
        if (DeletedCount == 0)
        {
            return CountBelow(key);
        }

        int run = RunOf(key), index = _runs[run].Keys.LowerBound(key);
        long deleted = _runs[run].CountDeleted(index, at) + _deleted[run / RunsPerBlock][run % RunsPerBlock];
        foreach (int[] block in _deleted.AsSpan(0, run / RunsPerBlock))
        {
            deleted += block[^1];
        }

        return _before[run] + index - deleted;
    }

    /// <summary>
    /// Returns a new list of the same runs, whose counts of deleted keys include the new tombstones of the given runs.
    /// </summary>
    public PackedRunList Recount(List<int> runs)
    {
        int[][] deleted = [.. _deleted];
        long count = DeletedCount;
        foreach (int run in runs)
        {
            int block = run / RunsPerBlock;
            if (deleted[block] == _deleted[block])
            {
                deleted[block] = CountBlock(block);
                count += deleted[block][^1] - _deleted[block][^1];
            }
        }

        return new PackedRunList(_runs, _before, deleted, count);
    }

    /// <summary>
    /// Returns a copy in which other runs replace one run. If there were no runs, the copy has only the others.
    /// </summary>
    public PackedRunList With(int run, IReadOnlyList<PackedKeyRun> others) =>
        new(_runs.Length == 0 ? [.. others] : [.. _runs.AsSpan(0, run), .. others, .. _runs.AsSpan(run + 1)]);

    public PackedRunList Copy() => new([.. _runs], _before, _deleted, DeletedCount);

    /// <summary>
    /// Returns a run whose histories the writer may replace without affecting readers. It copies the run first, unless that was
    /// already done in this epoch. The list must not be published yet.
    /// </summary>
    public PackedKeyRun Own(int run, long epoch)
    {
        if (_runs[run].Epoch != epoch)
        {
            _runs[run] = _runs[run].Copy(epoch);
        }

        return _runs[run];
    }

    private int[] CountBlock(int block)
    {
        int[] totals = new int[Math.Min(RunsPerBlock, _runs.Length - (block * RunsPerBlock)) + 1];
        for (int index = 1; index < totals.Length; index++)
        {
            totals[index] = totals[index - 1] + _runs[(block * RunsPerBlock) + index - 1].DeletedCount;
        }

        return totals;
    }
}
