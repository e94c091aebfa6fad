using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Reading;

/// <summary>Finds the lease with which a key was put by asking the lessor, which saves reading the key's row.</summary>
/// <remarks>
/// The lessor knows only the present lease of a key, which is that of the put only if the key has not changed since. A key's
/// lease changes only with a new revision of that key, and the applier adds that revision to the index before it tells the
/// lessor. A reader asks the lessor first and looks for a new revision afterwards. So if the answer comes from a later change,
/// the reader also sees that change, and reads the row instead. If compaction or packing has replaced the reader's entry, new
/// revisions no longer show there, so the reader must look in the newest view of the index.
/// </remarks>
internal sealed class KeyLeaseLookup(KeyIndex index, Func<ReadOnlySpan<byte>, long> leaseOf)
{
    private volatile KeyIndex? _index = index;

    /// <summary>
    /// Must be called before the lessor takes the leases of another database. <c>Find</c> then always returns null.
    /// </summary>
    public void End() => _index = null;

    /// <summary>Returns the lease of a key, or 0 if it has none; null if only its row can tell.</summary>
    /// <param name="put">The revision of the key that is read.</param>
    public long? Find(ReadOnlySpan<byte> key, in FoundKey entry, Revision put)
    {
        long lease = leaseOf(key);
        bool isUnchanged = _index is { } current
            && (entry.IsStillAt(put) || current.Published.Find(key)?.GenerationOf(put) is not null);
        return isUnchanged ? lease : null;
    }
}
