using System.Runtime.InteropServices;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;
using SortOrder = Quorate.Protocol.RangeRequest.Types.SortOrder;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.Mvcc.Reading;

/// <summary>Finds the keys of one range request, filters, sorts and counts them (spec 02 §3).</summary>
internal sealed class RangeScan(MovableReadHold read, RangeRequest request, ReadPosition position, PagingCountCache pages)
{
    /// <summary>
    /// When values are compared, this many bytes count as one unit of a step's work, the same as visiting one key.
    /// </summary>
    public const int BytesPerKey = 2048;

    /// <summary>
    /// The number of keys in the first step. It is small, because that step runs at once, before the call waits for a turn of the
    /// fair scheduler.
    /// </summary>
    public const int FirstBatch = 64;

    /// <summary>
    /// The number of keys in each later step. The more rows are looked up together, the more of them are neighbours in the
    /// database, which makes them quicker to find.
    /// </summary>
    public const int Batch = 1024;

    public ResponseRows Rows { get; } = new(read, request.KeysOnly);

    /// <summary>The number of keys in the range, regardless of filters and the limit.</summary>
    public long Count { get; private set; }

    /// <summary>Whether the limit has excluded some keys.</summary>
    public bool More { get; private set; }

    public bool IsOfOneKey => request.RangeEnd.IsEmpty;

    private bool HasFilter =>
        (request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0;

    private long Limit => request.Limit > 0 ? request.Limit : long.MaxValue;

    private long OneBeyondLimit => Limit == long.MaxValue ? Limit : Limit + 1;

    private bool Descends => request.SortOrder == SortOrder.Descend;

    private bool IsInKeyOrder => request.SortTarget == SortTarget.Key && !Descends;

    /// <summary>
    /// How many keys from the start of the range are candidates for the result. In any other order than that of the scan, the
    /// last key may come first. etcd overlooks that if a request has a sort target but no sort order (spec 02 §3).
    /// </summary>
    private long Candidates => request switch
    {
        { CountOnly: true } => 0,
        _ when IsInKeyOrder && !HasFilter => OneBeyondLimit,
        _ => long.MaxValue,
    };

    /// <summary>Does all the work of a request for one key.</summary>
    public void ReadOneKey()
    {
        if (read.Index.Find(request.Key.Span) is { } key && position.TryGet(key, out Revision revision))
        {
            Count = 1;
            if (!request.CountOnly && Passes(key, revision))
            {
                Rows.Add([revision], [key], position);
            }
        }
    }

    /// <summary>
    /// Does the work of a request for a range of keys. It yields after each step, with the work of that step in units of one
    /// visited key.
    /// </summary>
    public IEnumerable<int> Steps()
    {
        RangeKeySorter? ranking = IsInKeyOrder
            ? null
            : new RangeKeySorter(read, position, request.SortTarget, Descends, OneBeyondLimit);
        var batch = new KeyBatch(request.KeysOnly);
        foreach (int work in Walk(ranking, batch))
        {
            Rows.Found = Math.Min(ranking?.Count ?? 0, Limit);
            yield return work;
        }

        if (ranking is null)
        {
            yield break;
        }

        for (int work = 0; ranking.TryMerge(isComplete: true, ref work); work = 0)
        {
            yield return work;
        }

        while (ranking.Count > 0)
        {
            int count = Math.Min(Batch, ranking.Count);
            for (int index = 0; index < count; index++)
            {
                FoundKey key = ranking.RemoveFirst();
                position.TryGet(key, out Revision revision);
                batch.Add(key, revision);
            }

            Flush(batch, firstKey: null);
            yield return count;
        }
    }

    /// <summary>
    /// Visits and counts the keys of the range. Those that belong in the result go to the sorter <paramref name="ranking"/>, or
    /// straight to <see cref="Rows"/> if that is null. It yields the work of each step.
    /// </summary>
    private IEnumerable<int> Walk(RangeKeySorter? ranking, KeyBatch batch)
    {
        byte[] start = request.Key.ToByteArray();
        byte[]? below = request.RangeEnd.Span is [0] ? null : request.RangeEnd.ToByteArray();
        long wanted = Candidates, found = 0;
        long? total = CountByIndex(start, below);
        bool isPage = wanted is > 0 and < long.MaxValue && position.IsWholeRevision;
        byte[]? firstOfBatch = null, firstOfNextPage = null;
        int work = 0, batchSize = FirstBatch;
        foreach (FoundKey key in read.Index.Range(start, below, deletedBy: position.MaxCompaction))
        {
            if (total is not null && (found >= wanted || More))
            {
                break;
            }

            if (position.TryGet(key, out Revision revision) && found++ < wanted && !More && Passes(key, revision))
            {
                total ??= isPage && found == 1 ? pages.Find(position.Main, key.Key, below) : null;
                firstOfNextPage = found == wanted ? key.Key : null;
                if (ranking is not null)
                {
                    ranking.Add(key, revision);
                    for (work++; ranking.TryMerge(isComplete: false, ref work); work = 0)
                    {
                        yield return work;
                    }
                }
                else
                {
                    firstOfBatch ??= key.Key;
                    batch.Add(key, revision);
                }
            }

            if (++work >= batchSize)
            {
                Flush(batch, firstOfBatch);
                yield return work;
                (work, batchSize, firstOfBatch) = (0, Batch, null);
            }
        }

        Flush(batch, firstOfBatch);
        Count = total ?? found;
        if (isPage && firstOfNextPage is not null)
        {
            pages.Add(position.Main, firstOfNextPage, below, Count - Limit);
        }

        yield return work;
    }

    /// <summary>
    /// Counts the keys of a range without visiting them. The index has counts only for the revision of its view, so this returns
    /// null if an earlier position is read, or if the view is newer than the read.
    /// </summary>
    private long? CountByIndex(byte[] start, byte[]? below) =>
        position == new ReadPosition(read.Revision) && read.Index.Since <= position.Main
            ? read.Index.CountLive(start, below, position.Main)
            : null;

    private void Flush(KeyBatch batch, byte[]? firstKey)
    {
        Rows.Add(WithinLimit(batch.Revisions), batch.Keys, position, HasFilter ? null : firstKey);
        batch.Clear();
    }

    private ReadOnlySpan<Revision> WithinLimit(ReadOnlySpan<Revision> revisions)
    {
        long room = Limit - Rows.Count;
        More |= revisions.Length > room;
        return More ? revisions[..(int)Math.Min(room, revisions.Length)] : revisions;
    }

    private bool Passes(in FoundKey key, Revision revision) =>
        IsWithin(revision.Main, request.MinModRevision, request.MaxModRevision)
        && ((request.MinCreateRevision | request.MaxCreateRevision) == 0
            || IsWithin(read.GenerationOf(key, revision).Created, request.MinCreateRevision, request.MaxCreateRevision));

    /// <summary>
    /// Whether a revision is within the inclusive bounds of a request's filter. A bound of 0 means that there is none.
    /// </summary>
    private static bool IsWithin(long value, long least, long most) =>
        (least == 0 || value >= least) && (most == 0 || value <= most);

    /// <summary>
    /// The revisions that one step has found, and their keys if the request is keys-only. They are passed to
    /// <see cref="ResponseRows.Add"/>.
    /// </summary>
    private readonly struct KeyBatch(bool keepsKeys)
    {
        private readonly List<Revision> _revisions = [];
        private readonly List<FoundKey>? _keys = keepsKeys ? [] : null;

        public ReadOnlySpan<Revision> Revisions => CollectionsMarshal.AsSpan(_revisions);

        public ReadOnlySpan<FoundKey> Keys => CollectionsMarshal.AsSpan(_keys);

        public void Add(in FoundKey key, Revision revision)
        {
            _revisions.Add(revision);
            _keys?.Add(key);
        }

        public void Clear()
        {
            _revisions.Clear();
            _keys?.Clear();
        }
    }
}
