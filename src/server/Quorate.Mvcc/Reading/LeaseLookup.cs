using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Reading;

/// <summary>Tells a reader the lease of a put without its row, although the lessor knows only the present leases.</summary>
/// <remarks>
/// A key's lease changes only with a new revision of that key. The applier adds that revision to the key's history and calls
/// <see cref="NoteChange"/> before it tells the lessor. A reader asks the lessor first and looks for changes afterwards, so it
/// notices every change that its answer includes. It must look in the newest view of the index: compaction and packing replace
/// histories, and those in the reader's own view then stop growing.
/// </remarks>
internal sealed class LeaseLookup(KeyIndex index, Func<ReadOnlySpan<byte>, long> leaseOf)
{
    private volatile KeyIndex? _index = index;

    /// <summary>The last revision in which any key got another lease or lost it.</summary>
    private long _changedAt;

    public void NoteChange(long revision) => Volatile.Write(ref _changedAt, revision);

    /// <summary>Must be called before the lessor takes the leases of another database. No lease is found afterwards.</summary>
    public void End() => _index = null;

    /// <summary>Returns the lease of a key, or 0 if it has none; null if only its row can tell.</summary>
    /// <param name="put">The key's revision at <paramref name="position"/>, and the last one in the reader's view.</param>
    public long? Find(ReadOnlySpan<byte> key, Revision put, ReadPosition position)
    {
        long lease = leaseOf(key);
        bool isUnchanged = _index is { } current && (position.Includes(Volatile.Read(ref _changedAt))
            || current.Published.Find(key)?.GenerationOf(put) is not null);
        return isUnchanged ? lease : null;
    }
}
