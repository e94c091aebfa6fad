namespace Quorate.Mvcc.Indexing;

/// <summary>
/// An estimate of what an index has replaced since it was built. That memory is free only when no earlier view is in use.
/// </summary>
/// <param name="Source">Identifies the index.</param>
/// <param name="Nodes">In bytes: nodes of the tree.</param>
/// <param name="Keys">In bytes: histories and packed runs.</param>
/// <param name="Revisions">In bytes: the revisions of long histories, which may have grown since a view was published.</param>
internal readonly record struct IndexGarbage(object? Source, long Nodes, long Keys, long Revisions = 0)
{
    /// <summary>In bytes: the share of a key in the nodes of the tree.</summary>
    private const int SlotSize = 40;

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
                bytes += next is null ? view.Bytes : Math.Min(next.Garbage.Keys - view.Garbage.Keys, 2 * view.Bytes)
                    + (next.Garbage.Revisions - view.Garbage.Revisions)
                    + Math.Min(next.Garbage.Nodes - view.Garbage.Nodes, (long)view.Changed.Size * SlotSize);
                next = view;
            }
        }

        return bytes;
    }

    public IndexGarbage WithNodes(long count) => this with { Nodes = count * KeyNode.Fanout * SlotSize / 2 };

    public IndexGarbage With(KeyHistory history) => history.Count > PackedRunBuilder.MaxRevisions
        ? this with { Revisions = Revisions + history.Size } : this with { Keys = Keys + history.Size };

    public IndexGarbage With(PackedRun? run) => this with { Keys = Keys + (run?.Size ?? 0) };
}
