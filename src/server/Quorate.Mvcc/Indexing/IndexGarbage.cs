namespace Quorate.Mvcc.Indexing;

/// <summary>
/// An estimate of what an index has replaced since it was built. That memory is free only when no earlier view is in use.
/// </summary>
/// <param name="Source">Identifies the index.</param>
/// <param name="Nodes">In bytes: nodes of the tree.</param>
/// <param name="Keys">In bytes: histories and packed runs.</param>
/// <param name="Revisions">In bytes: the revisions of long histories, which the size of a view does not show.</param>
internal readonly record struct IndexGarbage(object? Source, long Nodes, long Keys, long Revisions = 0)
{
    /// <summary>In bytes: the share of a key in the nodes of the tree.</summary>
    private const int SlotSize = 40;

    /// <summary>In bytes: a history without its key and revisions.</summary>
    private const int HistorySize = 112;

    /// <summary>In bytes, with the spare room of its array.</summary>
    private const int RevisionSize = 24;

    /// <summary>Estimates the bytes that old views keep beyond the newest.</summary>
    public static long KeptBy(IEnumerable<KeyIndexView> views, KeyIndexView newest)
    {
        long bytes = 0;
        foreach (IGrouping<object?, KeyIndexView> index in views.Distinct().GroupBy(view => view.Garbage.Source))
        {
            KeyIndexView? next = index.Key == newest.Garbage.Source ? newest : null;
            foreach (KeyIndexView view in index.OrderByDescending(view => view.Garbage.Nodes + view.Garbage.Keys))
            {
                // Nodes are copied again and again, and keys come and go, but a view keeps only its own.
                bytes += next is null ? SizeOf(view) : Math.Min(next.Garbage.Keys - view.Garbage.Keys, 2 * SizeOf(view))
                    + (next.Garbage.Revisions - view.Garbage.Revisions)
                    + Math.Min(next.Garbage.Nodes - view.Garbage.Nodes, (long)view.Changed.Size * SlotSize);
                next = view;
            }
        }

        return bytes;
    }

    public IndexGarbage WithNode() => this with { Nodes = Nodes + (KeyNode.Fanout * SlotSize / 2) };

    public IndexGarbage With(KeyHistory history) => this with
    {
        Keys = Keys + HistorySize + history.Key.Length + (2 * RevisionSize),
        Revisions = Revisions + (Math.Max(0L, history.Count - 2) * RevisionSize),
    };

    public IndexGarbage With(PackedRun? run) => this with { Keys = Keys + (run is null ? 0 : SizeOf(run)) };

    private static long SizeOf(PackedRun run) =>
        run.Keys.MemorySize + ((long)run.Count * RevisionSize) + ((long)run.HistoryCount * (HistorySize + run.First.Length));

    /// <summary>The whole size, if keys and histories are short.</summary>
    private static long SizeOf(KeyIndexView view) => ((long)view.Changed.Size * (SlotSize + (2 * HistorySize)))
        + Enumerable.Range(0, view.Packed.RunCount).Sum(number => SizeOf(view.Packed[number]));
}
