using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc;

/// <summary>Ends the state that a snapshot replaces: when the next one is loaded, or earlier if that needs its memory.</summary>
/// <param name="exchangeOthers">Replaces other data that reads depend on.</param>
internal sealed class StoreReplacement(StoreState old, IKeyLeases leases, OldStates holds, Action? exchangeOthers)
{
    /// <summary>The leases of the new keys, as long as the lessor still serves the old ones; null afterwards.</summary>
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
            _leaseByKey[key.ToArray()] = lease;
        }
    }

    /// <summary>Frees the old index, also from the reads that still use it.</summary>
    public void MakeRoom()
    {
        // This comes first: ending a hold takes its lock, whose owner could soon be waiting for the next state.
        holds.EndReadsOfIndex();
        EndOld();
    }

    /// <summary>Lets new readers wait, and switches everything but the keys. Further calls do nothing.</summary>
    public void EndOld()
    {
        if (_leaseByKey is null)
        {
            return;
        }

        // A reader checks for the ending after it has taken its view, so it never uses the empty one.
        old.BeginEnding();
        old.Leases?.End();
        old.Index.Clear();
        exchangeOthers?.Invoke();
        leases.Reload(_leaseByKey);
        _leaseByKey = null;
    }
}
