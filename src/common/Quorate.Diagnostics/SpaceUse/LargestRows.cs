using Quorate.Protocol.SpaceUse;

namespace Quorate.Diagnostics.SpaceUse;

/// <summary>Keeps the largest of the rows that it is offered. Among equal ones, the first wins.</summary>
internal sealed class LargestRows(int limit)
{
    private readonly PriorityQueue<Entry, Entry> _smallestFirst = new(Comparer<Entry>.Create(Compare));

    /// <param name="start">
    /// The total size of all keys that sort before the row's first key. Together with the row's own size it forms an interval,
    /// which orders the rows and shows how they nest.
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

    /// <summary>Returns the rows with their levels. Each is followed by those inside it, largest first.</summary>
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
