using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// Passes the changes of one revision to the database, and collects them for watchers. Only the applier uses it.
/// </summary>
internal sealed class RevisionWriter(Backend backend)
{
    /// <summary>After a large revision, the list of changes shrinks back to this capacity.</summary>
    private const int KeptChanges = 4096;

    /// <summary>
    /// Up to about this many bytes, each deleted key of a revision is copied into a change of its own. Further keys go into a
    /// <see cref="TombstoneList"/>, which refers to the index instead. Such a reference keeps a whole <c>PackedKeyRun</c>, a
    /// block of many keys, in memory, which does not pay for a few keys.
    /// </summary>
    private const int MaxCopiedBytes = 256 << 10;

    private const int CopyOverhead = 200;

    private readonly List<object> _items = [];
    private TombstoneList? _open;
    private long _copiedBytes;
    private long _deletedKeyBytes;

    /// <summary>The number of changes so far, which is the sub-revision of the next.</summary>
    public int Count { get; private set; }

    public void Add(long revision, Change change)
    {
        Flush();
        backend.PutRow(revision, Count++, change.IsDelete, change.Row ?? RowCodec.EncodeTombstone(change.Key));
        _items.Add(change);
    }

    /// <summary>
    /// Adds the deletion of a key. The first deletions of a revision become single changes, and those beyond
    /// <c>MaxCopiedBytes</c> go into compact lists.
    /// </summary>
    /// <param name="key">The bytes of the entry's key.</param>
    public void AddDeletion(long revision, in FoundKey entry, byte[] key)
    {
        if (_copiedBytes < MaxCopiedBytes)
        {
            _copiedBytes += CopyOverhead + (2 * key.Length);
            Add(revision, new Change(key, null, 0));
            return;
        }

        while (_open?.TryAdd(entry) != true)
        {
            Flush();
            _open = new TombstoneList(revision);
        }

        Count++;
    }

    /// <summary>Ends the revision and returns its changes. Only now have all its rows been passed to the database.</summary>
    public ChangeList Complete()
    {
        Flush();
        var changes = new ChangeList([.. _items], Count) { DeletedKeyBytes = _deletedKeyBytes };
        _items.Clear();
        _items.Capacity = Math.Min(_items.Capacity, KeptChanges);
        (Count, _copiedBytes, _deletedKeyBytes) = (0, 0, 0);
        return changes;
    }

    private void Flush()
    {
        if (_open is not null)
        {
            backend.PutRows(_open, Count - _open.Count);
            _items.Add(_open);
            _deletedKeyBytes += _open.KeptBytes;
            _open = null;
        }
    }
}
