using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Storage.Bolt;

namespace Quorate.Backup.Restore;

/// <summary>Finds the newest row of each key in a database, whose rows are in the order of their revisions.</summary>
internal static class NewestRowFinder
{
    /// <summary>The estimated memory in bytes of one <c>Entry</c> in a sorted set, in addition to the bytes of its key.</summary>
    private const int EntryBytes = 130;

    private static readonly Comparer<Entry> s_byKey =
        Comparer<Entry>.Create((one, other) => one.Key.AsSpan().SequenceCompareTo(other.Key));

    /// <summary>
    /// Returns the database key of each key's newest row, including tombstones, in the order of the keys. Each pass over the
    /// database finds as many of the next keys as fit into <paramref name="maxBytes"/>.
    /// </summary>
    public static IEnumerable<byte[]> Find(BoltBucket rows, KeyRange range, long maxBytes)
    {
        for (byte[]? start = []; start is not null;)
        {
            (SortedSet<Entry> found, start) = Scan(rows, range, start, maxBytes);
            foreach (Entry entry in found)
            {
                yield return entry.Row;
            }

            found.Clear();
        }
    }

    /// <summary>
    /// Makes one pass over the database for the keys from a start on. Returns their newest rows, and the first key that did not
    /// fit into memory, or null if all did.
    /// </summary>
    private static (SortedSet<Entry> Found, byte[]? Next) Scan(BoltBucket rows, KeyRange range, byte[] start, long maxBytes)
    {
        var found = new SortedSet<Entry>(s_byKey);
        byte[]? next = null;
        long bytes = 0;
        BoltCursor cursor = rows.Cursor();
        for (bool more = cursor.Last(); more; more = cursor.Previous())
        {
            ReadOnlySpan<byte> key = RowCodec.Decode(cursor.Value).Key;
            if (!key.IsEmpty && range.Contains(key) && key.SequenceCompareTo(start) >= 0
                && (next is null || key.SequenceCompareTo(next) < 0) && found.Add(new Entry(key.ToArray(), cursor.Key.ToArray())))
            {
                for (bytes += key.Length + EntryBytes; bytes > maxBytes && found.Count > 1; bytes -= next.Length + EntryBytes)
                {
                    next = found.Max.Key;
                    found.Remove(found.Max);
                }
            }
        }

        return (found, next);
    }

    private readonly record struct Entry(byte[] Key, byte[] Row);
}
