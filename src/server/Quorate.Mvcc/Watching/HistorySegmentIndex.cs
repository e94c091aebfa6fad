using System.Runtime.InteropServices;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// A small index of some consecutive rows of the history: their keys in sorted order, each with its revision. It lets a scan find
/// the rows of a key range without reading the others. One thread fills and seals the segment. After that, any thread may search
/// it.
/// </summary>
internal sealed class HistorySegmentIndex(Revision start)
{
    /// <summary>
    /// Keys are truncated to this length in bytes. A search may therefore also return some rows outside its range.
    /// </summary>
    private const int MaxKeyLength = byte.MaxValue;

    /// <summary>Fetching a single row by its revision costs about as much as scanning this many consecutive rows.</summary>
    private const int RowsPerFetch = 4;

    private readonly List<Entry> _entries = [];
    private List<byte> _keys = [];

    public Revision Start => start;

    /// <summary>The exclusive end of the rows that the segment covers.</summary>
    public Revision End { get; private set; }

    public int Count => _entries.Count;

    public long Bytes => _keys.Capacity + ((long)_entries.Capacity * Entry.Size);

    /// <summary>Adds the next row. Returns false if the segment is full.</summary>
    public bool TryAdd(Revision revision, ReadOnlySpan<byte> key)
    {
        if (_keys.Count > ushort.MaxValue - MaxKeyLength || revision.Main - start.Main > int.MaxValue)
        {
            return false;
        }

        key = Cut(key);
        _entries.Add(new Entry((int)(revision.Main - start.Main), revision.Sub, (ushort)_keys.Count, (byte)key.Length,
            revision.IsTombstone));
        _keys.AddRange(key);
        return true;
    }

    /// <summary>
    /// Completes the segment, whose rows end before <paramref name="end"/>: sorts them by key, and keeps one copy of each key.
    /// </summary>
    public void Seal(Revision end)
    {
        _entries.Sort((one, other) => KeyOf(one).SequenceCompareTo(KeyOf(other)));
        var distinct = new List<byte>(_keys.Count);
        foreach (ref Entry entry in CollectionsMarshal.AsSpan(_entries))
        {
            if (!CollectionsMarshal.AsSpan(distinct).EndsWith(KeyOf(entry)))
            {
                distinct.AddRange(KeyOf(entry));
            }

            entry = entry with { KeyOffset = (ushort)(distinct.Count - entry.KeyLength) };
        }

        (_keys, End) = (distinct, end);
        _keys.TrimExcess();
        _entries.TrimExcess();
    }

    /// <summary>
    /// Fills a list with the revisions of the rows in these key ranges, in ascending order. It may also get rows outside the
    /// ranges, because keys are truncated and a range's end is included. Returns false if the rows are so many that a scan is
    /// quicker.
    /// </summary>
    public bool TryFind(List<KeyRange> ranges, List<Revision> found)
    {
        found.Clear();
        foreach (KeyRange range in ranges)
        {
            ReadOnlySpan<byte> last = Cut(range.IsSingleKey ? range.Start : range.End);
            for (int index = LowerBound(Cut(range.Start)); index < Count; index++)
            {
                Entry entry = _entries[index];
                if (!range.IsOpen && KeyOf(entry).SequenceCompareTo(last) > 0)
                {
                    break;
                }

                if (found.Count >= Count / RowsPerFetch)
                {
                    return false;
                }

                found.Add(new Revision(start.Main + entry.MainOffset, entry.Sub, entry.IsTombstone));
            }
        }

        found.Sort();
        return true;
    }

    private static ReadOnlySpan<byte> Cut(ReadOnlySpan<byte> key) => key[..Math.Min(key.Length, MaxKeyLength)];

    private ReadOnlySpan<byte> KeyOf(Entry entry) => CollectionsMarshal.AsSpan(_keys).Slice(entry.KeyOffset, entry.KeyLength);

    private int LowerBound(ReadOnlySpan<byte> key)
    {
        int low = 0;
        for (int high = Count; low < high;)
        {
            int middle = (low + high) / 2;
            (low, high) = KeyOf(_entries[middle]).SequenceCompareTo(key) < 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private readonly record struct Entry(int MainOffset, int Sub, ushort KeyOffset, byte KeyLength, bool IsTombstone)
    {
        public const int Size = 12;
    }
}
