using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>Builds the state of a keyspace from its database.</summary>
internal static class StoreLoader
{
    /// <summary>
    /// The memory in bytes, in addition to the key itself, that a leased key takes in a temporary dictionary until the lessor
    /// receives it.
    /// </summary>
    private const int AttachmentSize = 120;

    /// <summary>
    /// The growing size of the new index is reported to the <c>HeapPlan</c> whenever it has changed by this many bytes.
    /// </summary>
    private const int ReportStep = 128 * 1024;

    /// <summary>The final size of a snapshot's index is estimated again after this many bytes of rows.</summary>
    private const int EstimateStep = 1 << 20;

    /// <summary>
    /// Builds the key index from the stored index and the rows after it, or from all rows if there is no stored index.
    /// </summary>
    /// <param name="setLease">As <see cref="IndexLoader.SetLease"/>.</param>
    /// <param name="makeRoom">
    /// Frees memory. It is called at most once: when the new index has grown to the room that the data and the buffers leave.
    /// </param>
    public static StoreState Load(Backend backend, long compacted, HeapPlan heap, Action<ReadOnlySpan<byte>, long> setLease,
        Action? makeRoom)
    {
        using StoredIndexReader? stored = backend.DetachStoredIndex();
        using var loader = new IndexLoader(stored) { Compacted = compacted, MaxBytes = heap.SortingBytes, SetLease = setLease };
        long last = stored?.Revision ?? 1, room = heap.RoomForSecondIndex;
        long oldData = heap.DataBytes, attached = 0, read = 0, estimatedAt = 0;
        BackendView view = backend.AcquireView();
        try
        {
            view.VisitRows(stored is null ? 0 : last + 1, (main, sub, isTombstone, value) =>
            {
                if (makeRoom is not null && loader.Size + attached >= room)
                {
                    makeRoom();
                    makeRoom = null;
                }

                if (Math.Abs(loader.Size - heap.LoadingBytes) >= ReportStep)
                {
                    heap.LoadingBytes = loader.Size;
                    heap.FitClients();
                }

                // "etcdutl snapshot restore --bump-revision" writes a row with an empty key (spec 05 §13.3). Compactions and
                // hashes treat it like any other row. Clients cannot read it, because every range begins after the empty key.
                RowParts row = RowCodec.Decode(value);
                (long created, long version, long lease) = isTombstone ? default : (row.Created, row.Version, row.Lease);
                loader.Add(row.Key, new Revision(main, (int)sub, isTombstone), created, version, lease);
                last = Math.Max(last, main);
                attached += lease != 0 ? AttachmentSize + row.Key.Length : 0;
                if ((read += value.Length) - estimatedAt >= EstimateStep && heap.IncomingBytes > 0)
                {
                    // Assume that the rest of the database resembles the rows so far, and that the data has not shrunk. The
                    // estimate is at least 1, because 0 would mean that no snapshot is being installed.
                    double share = Math.Min(1, (double)read / backend.SizeInUse);
                    heap.IncomingBytes = Math.Max(oldData, 1 + (long)((loader.Size + attached) / share));
                    estimatedAt = read;
                }

                if (stored is not null)
                {
                    backend.CountReadRow(value.Length);
                }

                return true;
            });
            return new StoreState(loader.Build()) { Revision = Math.Max(last, compacted), Compacted = compacted };
        }
        finally
        {
            heap.LoadingBytes = 0;
            view.Release();
        }
    }
}
