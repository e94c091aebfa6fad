namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The list of all packed runs, in the order of their keys. It does not change once it is published: <see cref="With"/> and
/// <see cref="Copy"/> create new ones.
/// </summary>
internal sealed class PackedKeys
{
    private readonly PackedRun[] _runs;
    private readonly long[] _before;

    public PackedKeys(PackedRun[] runs)
        : this(runs, new long[runs.Length + 1])
    {
        for (int index = 0; index < runs.Length; index++)
        {
            _before[index + 1] = _before[index] + runs[index].Count;
        }
    }

    private PackedKeys(PackedRun[] runs, long[] before)
    {
        _runs = runs;
        _before = before;
    }

    public static PackedKeys Empty { get; } = new([]);

    /// <summary>The number of keys in all runs.</summary>
    public long Count => _before[^1];

    public int RunCount => _runs.Length;

    /// <summary>The number of packed keys that have a history. Only the writer may read it.</summary>
    public long HistoryCount => _runs.Sum(run => (long)run.HistoryCount);

    public PackedRun this[int run] => _runs[run];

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

    public bool TryFind(ReadOnlySpan<byte> key, out PackedRun? found, out int index)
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
    /// Returns a copy in which other runs replace one run. If there were no runs, the copy has only the others.
    /// </summary>
    public PackedKeys With(int run, IReadOnlyList<PackedRun> others) =>
        new(_runs.Length == 0 ? [.. others] : [.. _runs.AsSpan(0, run), .. others, .. _runs.AsSpan(run + 1)]);

    public PackedKeys Copy() => new([.. _runs], _before);

    /// <summary>Returns a run whose histories the writer may replace. The list must not be published yet.</summary>
    public PackedRun Own(int run, long epoch)
    {
        if (_runs[run].Epoch != epoch)
        {
            _runs[run] = _runs[run].Copy(epoch);
        }

        return _runs[run];
    }
}
