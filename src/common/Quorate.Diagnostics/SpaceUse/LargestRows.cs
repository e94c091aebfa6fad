using Quorate.Protocol.SpaceUse;

namespace Quorate.Diagnostics.SpaceUse;

/// <summary>
/// Keeps the rows with the most bytes among those that it is offered, up to a limit. A row is a key or a prefix in a report of
/// space use. Among rows of equal size, those with earlier keys are kept.
/// </summary>
internal sealed class LargestRows(int limit)
{
    private readonly PriorityQueue<Entry, Entry> _smallestFirst = new(Comparer<Entry>.Create(Compare));

    /// <param name="start">
    /// The total bytes of all counted keys that sort before the row's first key. The row covers the interval from there to that
    /// number plus its own bytes, so one prefix lies inside another exactly if its interval does.
    /// </param>
    public void Offer(ReadOnlySpan<byte> name, SpaceTotals size, long start)
    {
        if (_smallestFirst.Count == limit)
        {
            if (size.Bytes <= _smallestFirst.Peek().Bytes)
            {
                return;
            }

            _smallestFirst.Dequeue();
        }

        var entry = new Entry(size.ToRow(name), start, size.Bytes);
        _smallestFirst.Enqueue(entry, entry);
    }

    /// <summary>
    /// Returns the kept rows in tree order: each is followed by the rows inside it, and siblings come largest first. A row's
    /// <c>Level</c> is set to the number of kept rows that contain it.
    /// </summary>
    public List<SpaceRow> ToTree()
    {
        List<Entry> outermost = [];
        Stack<Entry> open = [];
        foreach (Entry entry in _smallestFirst.UnorderedItems.Select(item => item.Element)
            .OrderBy(entry => entry.Start).ThenByDescending(entry => entry.Bytes))
        {
            while (open.TryPeek(out Entry? last) && last.Start + last.Bytes <= entry.Start)
            {
                open.Pop();
            }

            entry.Row.Level = open.Count;
            (open.TryPeek(out Entry? parent) ? parent.Children : outermost).Add(entry);
            open.Push(entry);
        }

        return [.. Flatten(outermost)];
    }

    private static IEnumerable<SpaceRow> Flatten(List<Entry> siblings) =>
        siblings.OrderByDescending(entry => entry.Bytes).SelectMany(entry => Flatten(entry.Children).Prepend(entry.Row));

    private static int Compare(Entry left, Entry right) =>
        left.Bytes == right.Bytes ? right.Start.CompareTo(left.Start) : left.Bytes.CompareTo(right.Bytes);

    private sealed record Entry(SpaceRow Row, long Start, long Bytes)
    {
        public List<Entry> Children { get; } = [];
    }
}
