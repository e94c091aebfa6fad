using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Storage;

namespace Quorate.Mvcc;

/// <summary>
/// Retires the <c>StoreState</c> that a snapshot replaces. That normally happens when the new state is completely loaded, but
/// earlier if the new index needs the memory of the old one.
/// </summary>
/// <param name="exchangeOthers">Replaces other data that reads depend on.</param>
internal sealed class StoreReplacement(StoreState old, IKeyLeases leases, LongReadLimiter holds, Action? exchangeOthers)
{
    /// <summary>
    /// The lease of each key in the new store. They are collected here while the lessor still serves the old store. It is null
    /// once the lessor has switched.
    /// </summary>
    private Dictionary<byte[], long>? _leaseByKey = new(ByteOrder.Instance);

    public void SetLease(ReadOnlySpan<byte> key, long lease)
    {
        if (_leaseByKey is null)
        {
            leases.Attach(key.ToArray(), lease);
        }
        else if (lease == 0)
        {
            _leaseByKey.GetAlternateLookup<ReadOnlySpan<byte>>().Remove(key);
        }
        else
        {
            LargeAllocation.Run((Table: _leaseByKey, Key: key.ToArray(), lease), static set => set.Table[set.Key] = set.lease);
        }
    }

    /// <summary>Frees the memory of the old index, and ends the long reads that still use it.</summary>
    public void MakeRoom()
    {
        // End the reads before new readers are made to wait. Ending a read takes its lock. If the owner of that lock were already
        // waiting for the next state, which this thread is loading, both would wait forever.
        holds.EndReadsOfIndex();
        EndOld();
    }

    /// <summary>
    /// Makes new readers wait for the next state, drops the old index, and switches the leases and other data to the new
    /// database. Further calls do nothing.
    /// </summary>
    public void EndOld()
    {
        if (_leaseByKey is null)
        {
            return;
        }

        // Set the flag before clearing the index. A reader takes its view of the index first and checks the flag afterwards, so a
        // reader that has got the empty index always sees the flag, and tries again.
        old.BeginEnding();
        old.Leases?.End();
        old.Index.Clear();
        exchangeOthers?.Invoke();
        leases.Reload(_leaseByKey);
        _leaseByKey = null;
    }
}
