using Quorate.Mvcc.Backing;

namespace Quorate.Mvcc;

/// <summary>
/// Building of the key index from a database, at the start and after a snapshot has replaced the database, and storing it for the
/// next start.
/// </summary>
internal sealed partial class Keyspace
{
    /// <summary>
    /// Replaces the whole store. Readers see the old store until the new store is complete; then all of them switch at once. If
    /// the two indexes may not fit into memory together, the old index is dropped first, and readers wait.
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

        // Until the loader has an estimate, the snapshot may be as large as any that fits.
        Heap.IncomingBytes = Heap.DataLimit;
        exchange();
        try
        {
            var replacement = new StoreReplacement(old, _leases, OldStates, exchangeOthers);
            StoreState state = Load(replacement.SetLease, replacement.MakeRoom);
            replacement.EndOld();
            state.Leases = LeaseLookupOf(state);
            OldStates.AllowReadsOfIndex();
            Volatile.Write(ref _state, state);
        }
        finally
        {
            old.End(hasSuccessor: _state != old);
            Heap.IncomingBytes = 0;
        }

        kept.Release();
        _compactions.Resume(_state);
        Replaced?.Invoke();
    }

    /// <summary>
    /// Returns an object that finds the lease of a key without reading its row. Returns null if a row may name a lease that does
    /// not exist: the lessor ignores such a key, so its answer would differ from the row.
    /// </summary>
    private Reading.KeyLeaseLookup? LeaseLookupOf(StoreState state) =>
        _leases.MayHaveIgnoredKey ? null : new(state.Index, _leases.LeaseOf);

    private StoreState Load(Action<ReadOnlySpan<byte>, long> setLease, Action? makeRoom)
    {
        long compacted = Math.Max(_compactions.FinishedInDatabase, _compactions.ScheduledInDatabase);
        StoreState state = StoreLoader.Load(_backend, compacted, Heap, setLease, makeRoom);

        // The packer, which compresses the key index, works harder the fuller memory is. Report memory as full also when the room
        // for clients is small compared with the data, so that no client is disconnected for memory that packing would free. Cap
        // that second figure at Urgent, above which the packer no longer spares slow readers.
        state.Packer.Fullness = () => Math.Max(Heap.Fullness,
            Math.Min(Indexing.IndexPacker.Urgent, Heap.DataBytes / (Heap.DataBytes + Math.Max(1.0, Heap.ClientRoom))));
        state.Packer.IsDeletionInUse = () => _backend.DeletedKeyBytes + DeletedKeys.BytesInTransit > OldStates.MemoryLimit();
        state.Packer.HeldByReaders = HeldByReaders;
        return state;
    }

    private double HeldByReaders()
    {
        // The state from before the last compaction is kept only for the previous values of events, which are optional. Give it
        // up if old states keep more of the index than SparedShare, because the packer then holds back, and the compaction would
        // free little memory.
        if (OldStates.BeforeCompaction is { Pages: not null } optional
            && OldStates.ShareOfIndex(Keys) > Indexing.IndexPacker.SparedShare)
        {
            optional.Dispose();
        }

        return OldStates.ShareOfIndex(Keys);
    }

    /// <summary>
    /// Begins to store the key index for the next start; <see cref="Backend.ContinueStoringIndex"/> continues it. The applier
    /// calls this between two log entries.
    /// </summary>
    public void BeginStoringIndex() => _backend.BeginStoringIndex(_state.Revision, Index, _leases.LeaseOf);

    /// <summary>
    /// Stores the key index when the member stops, unless the next start has little to read without it. No other thread may use
    /// the store.
    /// </summary>
    /// <param name="least">
    /// The number of bytes that a start may always read, as for <see cref="Backend.NeedsStoredIndex"/>.
    /// </param>
    public void StoreIndex(long least)
    {
        FinishStoringIndex();
        if (_backend.NeedsStoredIndex(least, isLast: true))
        {
            BeginStoringIndex();
            FinishStoringIndex();
        }
    }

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
            // The index file could not be written. The next start can do without it, but must read more rows and takes longer.
        }

        _backend.Commit();
    }
}
