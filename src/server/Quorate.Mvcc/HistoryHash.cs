using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc;

/// <summary>
/// Computes the hash of the history up to a revision, row by row (spec 03 §4.5, 05 §9). Of the rows at or below the last
/// compaction, it normally includes only the puts that are still current at the hashed revision. The constructor explains the
/// exception.
/// </summary>
internal sealed class HistoryHash
{
    private readonly Func<KeyIndexView> _root;
    private readonly long _at;
    private readonly long _compacted;
    private readonly bool _keepsAll;
    private readonly byte[] _key = new byte[RevisionKey.TombstoneLength];
    private uint _hash = Crc32C.Update(0, Buckets.Key);

    /// <summary>
    /// Begins a hash of the rows up to the revision <paramref name="at"/>, in a store that was last compacted at
    /// <paramref name="compacted"/>.
    /// </summary>
    /// <param name="isOfCompaction">
    /// True if the hash is computed for a compaction at <paramref name="at"/>. Keys that were deleted in exactly that revision
    /// then count as kept when the constructor decides whether any key is kept.
    /// </param>
    public HistoryHash(Func<KeyIndexView> root, long at, long compacted, bool isOfCompaction = false)
    {
        _root = root;
        _at = at;
        _compacted = compacted;

        // etcd filters the rows up to the last compaction by the set of revisions that are kept at "at", and treats an empty set
        // as "no filter". So if no key is kept, all puts that the last compaction has left are hashed. Except in the hash of a
        // compaction, a key that was deleted in "at" is not in that set, even if it was put again.
        _keepsAll = compacted > 0
            && !root().Range([], null).Any(history => history.IsDeletedIn(at) ? isOfCompaction : history.TryGet(at, out _));
        _key[RevisionKey.Length] = (byte)'t';
    }

    public uint Value => _hash;

    /// <summary>Like the other overload, but always asks the index whether the row is still current.</summary>
    public bool Add(long main, long sub, bool isTombstone, ReadOnlySpan<byte> value) =>
        Add(main, sub, isTombstone, value, isNewest: null);

    /// <summary>
    /// Adds a row to the hash, unless it is at or below the last compaction and is a tombstone or a superseded put. Returns false
    /// if its revision is above the last one to hash.
    /// </summary>
    /// <param name="isNewest">
    /// Whether the row is the last one of its key up to the hashed revision; null to look that up in the index.
    /// </param>
    public bool Add(long main, long sub, bool isTombstone, ReadOnlySpan<byte> value, bool? isNewest)
    {
        if (main > _at)
        {
            return false;
        }

        // The index decides, because rows that the last compaction does not keep may still be in the database.
        if (main <= _compacted && (isTombstone
            || !(_keepsAll ? IsCurrent(value, main, (int)sub, _compacted) : isNewest ?? IsCurrent(value, main, (int)sub, _at))))
        {
            return true;
        }

        RevisionKey.Write(_key, main, sub);
        _hash = Crc32C.Update(_hash, _key.AsSpan(0, isTombstone ? RevisionKey.TombstoneLength : RevisionKey.Length));
        _hash = Crc32C.Update(_hash, value);
        return true;
    }

    /// <summary>
    /// Whether a row is the newest put of its key up to the revision <paramref name="at"/>, and the key still existed then.
    /// </summary>
    private bool IsCurrent(ReadOnlySpan<byte> row, long main, int sub, long at) =>
        _root().Find(RowCodec.Decode(row).Key) is { } history && history.TryGet(at, out Revision newest)
        && newest.Main == main && newest.Sub == sub;
}
