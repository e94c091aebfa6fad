using Google.Protobuf;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// The keys that the deletions of a transaction cover, as sorted ranges that do not overlap. As in etcd, the end "\0", which
/// elsewhere means "all keys from the start on", is compared literally here, so such a range covers nothing (spec 02 §5.3).
/// </summary>
internal sealed class TxnDeleteRanges
{
    private readonly List<(ByteString Start, ByteString End)> _ranges = [];

    /// <param name="end">The exclusive end of the deleted range; empty if only the key <c>start</c> is deleted.</param>
    public void Add(ByteString start, ByteString end)
    {
        if (end.IsEmpty)
        {
            end = ByteString.CopyFrom([.. start.Span, 0]);
        }

        if (!IsBelow(start, end))
        {
            return;
        }

        int first = FirstEndingAbove(start), last = first;
        for (; last < _ranges.Count && IsBelow(_ranges[last].Start, end); last++)
        {
            if (IsBelow(_ranges[last].Start, start))
            {
                start = _ranges[last].Start;
            }

            if (IsBelow(end, _ranges[last].End))
            {
                end = _ranges[last].End;
            }
        }

        _ranges.RemoveRange(first, last - first);
        _ranges.Insert(first, (start, end));
    }

    public void Add(TxnDeleteRanges other) => other._ranges.ForEach(range => Add(range.Start, range.End));

    public bool Contains(ByteString key) =>
        FirstEndingAbove(key) is var index && index < _ranges.Count && !IsBelow(key, _ranges[index].Start);

    private static bool IsBelow(ByteString one, ByteString other) => one.Span.SequenceCompareTo(other.Span) < 0;

    private int FirstEndingAbove(ByteString key)
    {
        int low = 0, high = _ranges.Count;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            (low, high) = IsBelow(key, _ranges[middle].End) ? (low, middle) : (middle + 1, high);
        }

        return low;
    }
}
