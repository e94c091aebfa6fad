using Quorate.Mvcc.Backing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Restore;

/// <summary>
/// Deletes overwritten values and deletions from a database, as a compaction at its last revision would, but without a key index.
/// Each pass reads the rows from new to old, and handles as many keys as fit into its memory.
/// </summary>
internal sealed class ObsoleteRowPruner
{
    /// <summary>The number of keys that one pass handles. Their digests take about 45 MB.</summary>
    private const int KeysInPass = 1_250_000;

    /// <summary>
    /// The number of deletions in one commit. It limits the growth of the file: each deletion may rewrite a page, and the old
    /// page is free only after the commit.
    /// </summary>
    private const int DeletionsInCommit = 2000;

    private readonly HashSet<UInt128> _seen = [];
    private readonly Backend _backend;
    private readonly int _keysInPass;
    private readonly bool _keepsMarker;

    /// <summary>
    /// The database key of the newest row that this pass has skipped because <c>_seen</c> was full; null if there is none. The
    /// next pass starts at that row.
    /// </summary>
    private byte[]? _nextPass;

    private ObsoleteRowPruner(Backend backend, int keysInPass, bool keepsMarker)
    {
        _backend = backend;
        _keysInPass = keysInPass;
        _keepsMarker = keepsMarker;
    }

    /// <param name="keepsMarker">
    /// Whether the empty row stays with which an earlier restore or recovery has raised the revision. A member keeps it through
    /// all compactions, and includes it in its hashes.
    /// </param>
    public static void Delete(Backend backend, bool keepsMarker, int keysInPass = KeysInPass)
    {
        backend.Commit();
        var rows = new ObsoleteRowPruner(backend, keysInPass, keepsMarker);
        for (byte[]? start = []; start is not null;)
        {
            start = rows.Pass(start);
        }
    }

    /// <summary>
    /// Makes one pass from a row back to the oldest one, and deletes obsolete rows. Returns the database key of the row at which
    /// the next pass starts; null if no further pass is needed.
    /// </summary>
    /// <param name="start">The database key of the row to start at; empty for the newest row.</param>
    private byte[]? Pass(byte[] start)
    {
        _seen.Clear();
        _nextPass = null;
        for (byte[]? row = start; row is not null;)
        {
            row = Step(row);
            _backend.Commit();
        }

        return _nextPass;
    }

    /// <summary>
    /// Reads backwards from a row, and queues the deletions for one commit. Returns the database key of the row at which to
    /// continue; null if the oldest row was reached.
    /// </summary>
    private byte[]? Step(byte[] start)
    {
        using BoltReadTransaction transaction = _backend.BeginRead();
        BoltCursor cursor = transaction.Bucket(Buckets.Key)!.Cursor();
        bool more = start.Length == 0 ? cursor.Last() : cursor.Seek(start);
        for (; more && _backend.PendingOperations < DeletionsInCommit; more = cursor.Previous())
        {
            UInt128 key = KeyDigest.Of(RowCodec.Decode(cursor.Value).Key);
            if (_seen.Count == _keysInPass && !_seen.Contains(key))
            {
                _nextPass ??= cursor.Key.ToArray();
            }
            else if (!_seen.Add(key) || RevisionKey.Decode(cursor.Key).IsTombstone || (cursor.Value.IsEmpty && !_keepsMarker))
            {
                // The row is obsolete if a newer row of its key was seen, or if it records a deletion.
                _backend.Delete(Buckets.Key, cursor.Key.ToArray());
            }
        }

        return more ? cursor.Key.ToArray() : null;
    }
}
