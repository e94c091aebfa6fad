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

    /// <summary>The newest row whose key did not fit into this pass.</summary>
    private byte[]? _nextPass;

    private ObsoleteRowPruner(Backend backend, int keysInPass) => (_backend, _keysInPass) = (backend, keysInPass);

    public static void Delete(Backend backend, int keysInPass = KeysInPass)
    {
        backend.Commit();
        var rows = new ObsoleteRowPruner(backend, keysInPass);
        for (byte[]? start = []; start is not null;)
        {
            start = rows.Pass(start);
        }
    }

    /// <summary>Returns the row at which the next pass starts; null if none is needed.</summary>
    /// <param name="start">Empty for the last row.</param>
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

    /// <summary>Collects the deletions of one commit. Returns the row at which to continue; null at the end.</summary>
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
            else if (!_seen.Add(key) || RevisionKey.Decode(cursor.Key).IsTombstone || cursor.Value.IsEmpty)
            {
                // An empty row is the marker with which an earlier restore has raised the revision. It is obsolete too.
                _backend.Delete(Buckets.Key, cursor.Key.ToArray());
            }
        }

        return more ? cursor.Key.ToArray() : null;
    }
}
