using System.ComponentModel;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>
/// Building of the key index from a database, at the start and after a snapshot has replaced the database, and storing it for the
/// next start.
/// </summary>
public sealed partial class Keyspace
{
    /// <summary>Builds the index again after the database was replaced.</summary>
    public void Reload() => Replace(() => { });

    /// <summary>
    /// Replaces the whole store. Readers see the old one until the new one is complete; then all of them switch at once.
    /// </summary>
    /// <param name="exchange">Replaces the backend's database file.</param>
    /// <param name="exchangeOthers">
    /// Replaces other data that reads depend on, such as permissions. New reads wait for it, so it should be short.
    /// </param>
    public void Replace(Action exchange, Action? exchangeOthers = null)
    {
        StoreState old = _state;
        BackendView kept = _backend.AcquireView();
        old.Kept = kept;
        _compactions.Drop();
        exchange();
        var leaseByKey = new Dictionary<byte[], long>(ByteOrder.Instance);
        StoreState state = Load(leaseByKey);
        old.IsEnding = true;
        exchangeOthers?.Invoke();
        old.Leases?.End();
        _leases.Reload(leaseByKey);
        state.Leases = LeaseLookupOf(state, leaseByKey);
        Volatile.Write(ref _state, state);
        kept.Release();
        _compactions.Resume(state);
        Replaced?.Invoke();
    }

    /// <summary>Returns null if a row names a lease that does not exist, because the lessor ignores such a key.</summary>
    private Reading.LeaseLookup? LeaseLookupOf(StoreState state, Dictionary<byte[], long> leaseByKey) =>
        leaseByKey.Values.All(lease => lease == 0 || _leases.Exists(lease)) ? new(state.Index, _leases.LeaseOf) : null;

    /// <param name="leaseByKey">Receives the lease id of each key that has a lease.</param>
    private StoreState Load(Dictionary<byte[], long> leaseByKey)
    {
        using var loader = new IndexLoader();
        using StoredIndex? stored = _backend.DetachStoredIndex();
        Dictionary<byte[], long>.AlternateLookup<ReadOnlySpan<byte>> leases = leaseByKey.GetAlternateLookup<ReadOnlySpan<byte>>();
        long last = stored?.Revision ?? 1;
        BackendView view = _backend.AcquireView();
        try
        {
            view.VisitRows(stored is null ? 0 : last + 1, (main, sub, isTombstone, value) =>
            {
                last = Math.Max(last, main);
                RowParts row = RowCodec.Decode(value);

                // "etcdutl snapshot restore --bump-revision" writes a row with an empty key (spec 05 §13.3). Compactions and
                // hashes treat it like any other row. Clients cannot read it, because every range begins after the empty key.
                var revision = new Revision(main, (int)sub, isTombstone);
                loader.Add(row.Key, revision, isTombstone ? 0 : row.Created, isTombstone ? 0 : row.Version);
                if (stored is not null)
                {
                    // Add 0 as well, because it replaces the lease in the stored index.
                    leases[row.Key] = isTombstone ? 0 : row.Lease;
                    _backend.CountReadRow(value.Length);
                }
                else if (!isTombstone && row.Lease != 0)
                {
                    leases[row.Key] = row.Lease;
                }
                else if (leaseByKey.Count > 0)
                {
                    leases.Remove(row.Key);
                }

                return true;
            });
        }
        finally
        {
            view.Release();
        }

        long finished = _compactions.FinishedInDatabase, scheduled = _compactions.ScheduledInDatabase;
        return new StoreState(loader.Build(stored: stored, compacted: finished, leaseByKey: leaseByKey))
        {
            Revision = Math.Max(last, Math.Max(finished, scheduled)),
            Compacted = Math.Max(finished, scheduled),
        };
    }

    /// <summary>
    /// Begins to store the key index for the next start; <see cref="Backend.ContinueStoringIndex"/> continues it. The applier
    /// calls this between two log entries.
    /// </summary>
    public void BeginStoringIndex() => _backend.BeginStoringIndex(_state.Revision, Index.Published, _leases.LeaseOf);

    /// <summary>The former name of <see cref="BeginStoringIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public void BeginCheckpoint() => BeginStoringIndex();

    /// <summary>
    /// Stores the key index when the member stops, unless the next start has little to read without it. No other thread may use
    /// the store.
    /// </summary>
    /// <param name="least">As for <see cref="Backend.NeedsStoredIndex"/>.</param>
    public void StoreIndex(long least)
    {
        FinishStoringIndex();
        if (_backend.NeedsStoredIndex(least, isLast: true))
        {
            BeginStoringIndex();
            FinishStoringIndex();
        }
    }

    /// <summary>The former name of <see cref="StoreIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public void StoreCheckpoint(long least) => StoreIndex(least);

    private void FinishStoringIndex()
    {
        try
        {
            while (_backend.ContinueStoringIndex())
            {
            }
        }
        catch (IOException)
        {
            // The next start can do without the file. It only takes longer.
        }

        _backend.Commit();
    }
}
