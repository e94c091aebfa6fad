using System.Collections;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// The changes of one revision. A request can delete any number of keys, so a large deletion is stored in a compact
/// <see cref="TombstoneList"/> and not as one object per key.
/// </summary>
/// <param name="items">Each is a <see cref="Change"/> or a <see cref="TombstoneList"/>.</param>
/// <param name="count">The number of changes in them.</param>
internal sealed class ChangeList(object[] items, int count) : IReadOnlyList<Change>
{
    /// <summary>The index of each item's first change; null if every item is a single change.</summary>
    private readonly int[]? _starts = count == items.Length ? null : StartsOf(items);

    public int Count => count;

    /// <summary>The sum of <see cref="TombstoneList.KeptBytes"/>.</summary>
    public long DeletedKeyBytes { get; init; }

    public Change this[int index]
    {
        get
        {
            int item = _starts is null ? index : Array.BinarySearch(_starts, index);
            (item, int within) = item >= 0 ? (item, 0) : (~item - 1, index - _starts![~item - 1]);
            return items[item] as Change ?? new Change(((TombstoneList)items[item])[within], null, 0);
        }
    }

    /// <summary>
    /// Returns the approximate memory of the list in bytes: the key and row of each single change, plus the given overhead for
    /// each item. A list of deletions counts with the overhead only.
    /// </summary>
    public long SizeWith(int overhead)
    {
        long size = 0;
        foreach (object item in items)
        {
            size += overhead + (item is Change change ? change.Key.Length + (change.Row?.Length ?? 0) : 0);
        }

        return size;
    }

    public IEnumerator<Change> GetEnumerator()
    {
        for (int index = 0; index < Count; index++)
        {
            yield return this[index];
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static int[] StartsOf(object[] items)
    {
        int[] starts = new int[items.Length];
        for (int index = 1; index < starts.Length; index++)
        {
            starts[index] = starts[index - 1] + ((items[index - 1] as TombstoneList)?.Count ?? 1);
        }

        return starts;
    }
}
