using System.Runtime.InteropServices;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// A cache of the value lengths of rows, filled by one pass over the database. Rows are stored by revision, so a scan by key
/// would otherwise visit each page once for every row in it. Rows that do not fit are left out.
/// </summary>
/// <param name="capacity">The most rows to keep.</param>
internal sealed class ValueLengthCache(Keyspace keyspace, int capacity)
{
    public const int BytesPerRow = sizeof(ulong);

    private const int MaxRows = 2 << 20;
    private const int SubBits = 11;
    private const int LengthBits = 21;

    /// <summary>
    /// The cached rows in the order of their revisions. Each number packs, from the highest bits down, the lower half of the main
    /// revision, the sub-revision, and the length of the value.
    /// </summary>
    private readonly List<ulong> _rows = new(capacity);

    /// <summary>For each upper half of a main revision, the part of <see cref="_rows"/> that has it.</summary>
    private readonly Dictionary<long, (int Start, int End)> _parts = [];

    private readonly long _last = keyspace.Revision;
    private long _next;

    /// <summary>
    /// Returns the capacity for a scan of some ranges, which is an estimate of the number of rows in the database. Returns 0 if
    /// the ranges have at most half of all keys, because a pass over all rows does not pay then.
    /// </summary>
    public static int CapacityFor(Keyspace keyspace, IReadOnlyList<KeyRange> ranges)
    {
        long keys = keyspace.CountEntries([], null);
        return ranges.Sum(range => keyspace.CountEntries(range.Start, range.Below)) <= keys / 2 ? 0
            : (int)Math.Clamp(keys + keyspace.Revision - keyspace.CompactedRevision, 0, MaxRows);
    }

    /// <summary>
    /// Caches about this many more rows, but stops after <c>BackgroundPace.BytesPerStep</c> bytes. Returns false, without
    /// reading, if the cache is full or the pass over the database has ended.
    /// </summary>
    public bool Fill(int items)
    {
        if (_next > _last || _rows.Count == capacity)
        {
            return false;
        }

        long current = _next;
        long bytes = 0;
        _next = long.MaxValue;
        BackendView view = keyspace.BeginRead().Rows;
        try
        {
            view.VisitRows(current, (main, sub, isTombstone, row) =>
            {
                // A step can begin only at the start of a main revision. So if this one stops within a very large revision, the
                // rest of that revision is not cached.
                bool isTooLarge = sub >> SubBits != 0 || bytes >= BackgroundPace.BytesPerStep;
                if (isTooLarge || main > _last || (items-- <= 0 && main > current))
                {
                    _next = Math.Max(main, current + 1);
                    return false;
                }

                (current, bytes) = (main, bytes + row.Length);
                if (!isTombstone && row.Length >> LengthBits == 0)
                {
                    Add(main, sub, RowCodec.Decode(row).Value.Length);
                }

                return _rows.Count < capacity;
            });
            return true;
        }
        finally
        {
            view.Release();
        }
    }

    public int? Find(Revision revision)
    {
        if (revision.Sub >> SubBits != 0 || !_parts.TryGetValue(revision.Main >> 32, out (int Start, int End) part))
        {
            return null;
        }

        ulong wanted = Pack(revision.Main, revision.Sub);
        int found = _rows.BinarySearch(part.Start, part.End - part.Start, wanted, null);
        int index = found < 0 ? ~found : found;
        return index < part.End && (_rows[index] - wanted) >> LengthBits == 0 ? (int)(_rows[index] - wanted) : null;
    }

    private static ulong Pack(long main, long sub) => (((ulong)(uint)main << SubBits) | (ulong)sub) << LengthBits;

    private void Add(long main, long sub, int length)
    {
        ref (int Start, int End) part = ref CollectionsMarshal.GetValueRefOrAddDefault(_parts, main >> 32, out bool exists);
        part = (exists ? part.Start : _rows.Count, _rows.Count + 1);
        _rows.Add(Pack(main, sub) | (uint)length);
    }
}
