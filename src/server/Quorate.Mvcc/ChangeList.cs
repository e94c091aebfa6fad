using System.Collections;

namespace Quorate.Mvcc;

/// <summary>The changes of one revision. A request can delete any number of keys, so deletions take no object each.</summary>
/// <param name="items">For a put its <see cref="Change"/>, for a deletion its key.</param>
internal sealed class ChangeList(object[] items) : IReadOnlyList<Change>
{
    public int Count => items.Length;

    public Change this[int index] => items[index] as Change ?? new Change((byte[])items[index], null, 0);

    /// <summary>Returns the bytes of all rows, plus an overhead for each.</summary>
    public long SizeOfPuts(int overhead)
    {
        long size = 0;
        foreach (object item in items)
        {
            size += item is Change put ? overhead + put.Row!.Length : 0;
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
}
