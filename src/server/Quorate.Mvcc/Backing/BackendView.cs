using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// Everything that a reader can see at a moment: the committed state of the file, the batch that is being committed, and the
/// batch that collects new changes. All readers share one view until the backend replaces it, for example when a commit begins or
/// ends.
/// </summary>
/// <remarks>
/// Only the count of users changes, with atomic operations. The last user closes the read transaction; until then, the database
/// does not reuse the pages of that state. Once the count is zero, the view cannot be acquired again.
/// </remarks>
internal sealed class BackendView(BoltReadTransaction committed, Batch? committing, Batch current)
{
    private readonly BoltBucket? _rows = RowsOf(committed);
    private int _users = 1;

    public BoltReadTransaction Committed => committed;

    public Batch? Committing => committing;

    public Batch Current => current;

    /// <summary>Creates a view, and registers it with its batches until it is released.</summary>
    public static BackendView Open(BoltReadTransaction committed, Batch? committing, Batch current)
    {
        var view = new BackendView(committed, committing, current);
        committing?.AddView();
        current.AddView();
        return view;
    }

    public bool TryAcquire()
    {
        int users = Volatile.Read(ref _users);
        while (users > 0)
        {
            int before = Interlocked.CompareExchange(ref _users, users + 1, users);
            if (before == users)
            {
                return true;
            }

            users = before;
        }

        return false;
    }

    public void Release()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            committing?.RemoveView();
            current.RemoveView();
            committed.Dispose();
        }
    }

    /// <summary>Returns a finder that speeds up reading many rows; null if the file lacks the bucket "key".</summary>
    public BoltFinder? Finder() => _rows is null ? null : new BoltFinder(_rows);

    /// <summary>
    /// Returns a finder that speeds up reading many rows that are scattered over the file; null if the file lacks the bucket
    /// "key". It finds only committed rows.
    /// </summary>
    public PrefetchingFinder? PrefetchingFinder() => _rows is null ? null : new PrefetchingFinder(committed, _rows);

    /// <summary>
    /// Finds the row of a revision. Returns false if the view has no such row, for example because a compaction has removed it.
    /// </summary>
    /// <param name="finder">A finder of this view; null to read a single row.</param>
    public bool TryGetRow(long main, long sub, out Row row, BoltFinder? finder = null, bool isTombstone = false)
    {
        ArraySegment<byte> pending;
        if (current.TryGetRow(main, sub, out pending)
            || (committing is not null && committing.TryGetRow(main, sub, out pending)))
        {
            row = new Row(pending);
            return true;
        }

        Span<byte> key = stackalloc byte[RevisionKey.TombstoneLength];
        key = key[..RevisionKey.Write(key, main, sub, isTombstone)];
        ReadOnlySpan<byte> value = default;
        if (finder?.TryGet(key, out value) ?? _rows?.TryGet(key, out value) ?? false)
        {
            row = new Row(value);
            return true;
        }

        row = default;
        return false;
    }

    /// <summary>Passes all rows to a function in order, from a main revision on, until it returns false.</summary>
    /// <param name="fromSub">The sub-revision at which to begin within the main revision <paramref name="from"/>.</param>
    public void VisitRows(long from, RowVisitor visit, long fromSub = 0)
    {
        if (_rows is not null)
        {
            Span<byte> first = stackalloc byte[RevisionKey.Length];
            RevisionKey.Write(first, from, fromSub);
            BoltCursor cursor = _rows.Cursor();
            for (bool more = cursor.Seek(first); more; more = cursor.Next())
            {
                (long main, long sub, bool isTombstone) = RevisionKey.Decode(cursor.Key);
                if (!visit(main, sub, isTombstone, cursor.Value))
                {
                    return;
                }
            }
        }

        if (committing is null || committing.Visit(from, fromSub, visit))
        {
            current.Visit(from, fromSub, visit);
        }
    }

    /// <summary>
    /// Like <see cref="VisitRows"/>, but stops once it has visited the given number of rows or bytes and has finished the main
    /// revision that it is in. Returns the revision at which to continue; null if there are no more rows, or the function has
    /// returned false.
    /// </summary>
    public long? VisitSome(long from, int rows, long bytes, RowVisitor visit)
    {
        long? last = null, next = null;
        VisitRows(from, (main, sub, isTombstone, value) =>
        {
            next = (rows <= 0 || bytes <= 0) && main > last ? main : null;
            (last, rows, bytes) = (main, rows - 1, bytes - value.Length);
            return next is null && visit(main, sub, isTombstone, value);
        });
        return next;
    }

    /// <summary>Estimates the bytes of the committed rows from one main revision through another, from a sample.</summary>
    public long EstimateSize(long first, long last)
    {
        const int Leaves = 32;
        return _rows?.EstimateSize(RevisionKey.Encode(first, 0, false), RevisionKey.Encode(last + 1, 0, false), Leaves) ?? 0;
    }

    /// <inheritdoc cref="Backend.Read"/>
    public IEnumerable<(byte[] Key, byte[] Value)> Read(byte[] bucket)
    {
        var changes = new Dictionary<byte[], byte[]?>(ByteOrder.Instance);
        foreach ((byte[] of, byte[] key, byte[]? value) in (committing?.Changes ?? []).Concat(current.Changes))
        {
            if (of.AsSpan().SequenceEqual(bucket))
            {
                changes[key] = value;
            }
        }

        if (committed.Bucket(bucket) is { } stored)
        {
            BoltCursor cursor = stored.Cursor();
            for (bool more = cursor.First(); more; more = cursor.Next())
            {
                byte[] key = cursor.Key.ToArray();
                if (!changes.ContainsKey(key))
                {
                    yield return (key, cursor.Value.ToArray());
                }
            }
        }

        foreach ((byte[] key, byte[]? value) in changes.Where(change => change.Value is not null))
        {
            yield return (key, value!);
        }
    }

    /// <summary>
    /// Returns the bucket that has the rows. If the database is damaged, closes the read transaction before it throws, so that
    /// the database can be closed.
    /// </summary>
    private static BoltBucket? RowsOf(BoltReadTransaction committed)
    {
        try
        {
            return committed.Bucket(Buckets.Key);
        }
        catch
        {
            committed.Dispose();
            throw;
        }
    }
}
