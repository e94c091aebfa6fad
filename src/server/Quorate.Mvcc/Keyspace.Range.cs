using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc;

/// <summary>Reads at a revision (spec 02 §3).</summary>
public sealed partial class Keyspace
{
    /// <summary>
    /// Reads a range of keys. Throws <see cref="EtcdErrors.Compacted"/> or <see cref="EtcdErrors.FutureRevision"/> if the
    /// revision cannot be read. It is thread-safe. The caller disposes the result after sending it.
    /// </summary>
    public RangeResult Range(RangeRequest request)
    {
        StoreReading reading = BeginRead();
        try
        {
            return Read(reading, request);
        }
        catch
        {
            reading.Rows.Release();
            throw;
        }
    }

    /// <summary>
    /// Returns the encoded key-value pair that a key had at a revision; null if the key did not exist or the revision is
    /// compacted.
    /// </summary>
    internal static byte[]? PairAt(in StoreReading reading, byte[] key, long at) =>
        at >= reading.Compacted && reading.Root.Find(key) is { } history && history.TryGet(at, out Revision revision)
            && reading.Rows.TryGetRow(revision.Main, revision.Sub, out Row row) ? row.Span.ToArray() : null;

    private static RangeResult Read(in StoreReading reading, RangeRequest request)
    {
        (KeyIndexView root, BackendView view, long current) = (reading.Root, reading.Rows, reading.Revision);
        if (request.Revision > current)
        {
            throw EtcdErrors.FutureRevision;
        }

        if (request.Revision > 0 && request.Revision < reading.Compacted)
        {
            throw EtcdErrors.Compacted;
        }

        long at = request.Revision > 0 ? request.Revision : current;
        var result = new RangeResult(view, current) { KeysOnly = request.KeysOnly };
        if (request.RangeEnd.IsEmpty)
        {
            if (root.Find(request.Key.Span) is { } history && history.TryGet(at, out Revision revision))
            {
                result.Count = 1;
                if (!request.CountOnly)
                {
                    result.Rows.Add(RowOf(view, revision));
                }
            }
        }
        else
        {
            ReadMany(reading, at, request, result);
        }

        if (!request.CountOnly)
        {
            FilterAndSort(request, result);
        }

        return result;
    }

    private static void ReadMany(in StoreReading reading, long at, RangeRequest request, RangeResult result)
    {
        KeyIndexView root = reading.Root;
        long wanted = request switch
        {
            { CountOnly: true } => 0,
            { Limit: > 0 and < long.MaxValue } when !NeedsAll(request) => request.Limit + 1,
            _ => long.MaxValue,
        };
        var range = new KeyRange(request.Key.ToByteArray(), request.RangeEnd.ToByteArray());

        // The index knows the number of live keys in a range without visiting them. This works only for the current revision, and
        // only if the index has not changed since.
        long? count = at == reading.Revision && root.Since <= at ? root.CountLive(range.Start, range.Below, at) : null;
        result.Rows.Capacity = (int)Math.Clamp(wanted, 0, count ?? 0);

        // A transaction can read a revision that it is still changing.
        PageCounts? pages = wanted is > 0 and < long.MaxValue && at <= reading.State.Revision ? reading.State.PageCounts : null;
        byte[]? firstOfNextPage = null;
        long found = 0;
        var rows = new RowFetcher(reading.Rows, result.Rows, RowOf);
        foreach (KeyEntry history in root.Range(range.Start, range.Below))
        {
            if (count is not null && found == wanted)
            {
                break;
            }

            if (history.TryGet(at, out Revision revision) && found++ < wanted)
            {
                rows.Add(revision);
                count ??= found == 1 ? pages?.Find(at, history.Key, range.Below) : null;
                firstOfNextPage = found == wanted ? history.Key : null;
            }
        }

        rows.Flush();
        result.Count = count is { } known && found == wanted ? known : found;
        if (firstOfNextPage is not null)
        {
            pages?.Add(at, firstOfNextPage, range.Below, result.Count - request.Limit);
        }
    }

    private static bool NeedsAll(RangeRequest request) =>
        (request.SortOrder != RangeRequest.Types.SortOrder.None
            && !(request.SortOrder == RangeRequest.Types.SortOrder.Ascend
                && request.SortTarget == RangeRequest.Types.SortTarget.Key))
        || HasFilter(request);

    private static bool HasFilter(RangeRequest request) =>
        (request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0;

    private static void FilterAndSort(RangeRequest request, RangeResult result)
    {
        List<Row> rows = result.Rows;
        if (HasFilter(request))
        {
            rows.RemoveAll(row =>
            {
                RowParts parts = RowCodec.Decode(row.Span);
                return (request.MaxModRevision != 0 && parts.Modified > request.MaxModRevision)
                    || (request.MinModRevision != 0 && parts.Modified < request.MinModRevision)
                    || (request.MaxCreateRevision != 0 && parts.Created > request.MaxCreateRevision)
                    || (request.MinCreateRevision != 0 && parts.Created < request.MinCreateRevision);
            });
        }

        bool descends = request.SortOrder == RangeRequest.Types.SortOrder.Descend;
        if (rows.Count > 1 && (descends || request.SortTarget != RangeRequest.Types.SortTarget.Key))
        {
            Row[] sorted = [.. rows.Order(new RowOrder(request.SortTarget, descends))];
            rows.Clear();
            rows.AddRange(sorted);
        }

        if (request.Limit > 0 && rows.Count > request.Limit)
        {
            rows.RemoveRange((int)request.Limit, rows.Count - (int)request.Limit);
            result.More = true;
        }
    }

    private static Row RowOf(BackendView view, Revision revision) => RowOf(view, revision, null);

    private static Row RowOf(BackendView view, Revision revision, BoltFinder? finder) =>
        view.TryGetRow(revision.Main, revision.Sub, out Row row, finder)
            ? row
            : throw new Storage.StorageException($"bucket key has no row of revision {revision.Main}_{revision.Sub}");

    /// <summary>
    /// Compares rows by the requested field. The sort is stable, so rows with equal fields stay in the order of their keys.
    /// </summary>
    private sealed class RowOrder(RangeRequest.Types.SortTarget target, bool descends) : IComparer<Row>
    {
        public int Compare(Row x, Row y)
        {
            RowParts one = RowCodec.Decode(x.Span), other = RowCodec.Decode(y.Span);
            int order = target switch
            {
                RangeRequest.Types.SortTarget.Version => one.Version.CompareTo(other.Version),
                RangeRequest.Types.SortTarget.Create => one.Created.CompareTo(other.Created),
                RangeRequest.Types.SortTarget.Mod => one.Modified.CompareTo(other.Modified),
                RangeRequest.Types.SortTarget.Value => one.Value.SequenceCompareTo(other.Value),
                _ => one.Key.SequenceCompareTo(other.Key),
            };
            return descends ? -order : order;
        }
    }
}
