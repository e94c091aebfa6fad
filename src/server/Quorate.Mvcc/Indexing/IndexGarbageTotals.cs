namespace Quorate.Mvcc.Indexing;

/// <summary>
/// Running totals of the memory that an index has replaced by copies since it was built. Earlier views may still refer to that
/// memory, so the difference between the totals of two views estimates what the older one keeps alive.
/// </summary>
/// <param name="Source">Identifies the index. Only totals with the same source can be compared.</param>
/// <param name="Nodes">The bytes of replaced nodes of the tree.</param>
/// <param name="Keys">The bytes of replaced packed runs and of replaced histories, except the long ones.</param>
/// <param name="Revisions">
/// The bytes of replaced long histories, which have more than <c>PackedRunBuilder.MaxRevisions</c> revisions. They are counted
/// separately, because they may have grown since a view was published.
/// </param>
internal readonly record struct IndexGarbageTotals(object? Source, long Nodes, long Keys, long Revisions = 0)
{
    /// <summary>The bytes that one key takes in the nodes of the tree.</summary>
    private const int SlotSize = 40;

    /// <summary>Estimates the bytes that old views keep in memory in addition to those of the newest view.</summary>
    public static long KeptBy(IEnumerable<KeyIndexView> views, KeyIndexView newest)
    {
        long bytes = 0;
        foreach (IGrouping<object?, KeyIndexView> index in views.Distinct().GroupBy(view => view.Garbage.Source))
        {
            KeyIndexView? next = index.Key == newest.Garbage.Source ? newest : null;
            foreach (KeyIndexView view in index.OrderByDescending(view => view.Garbage.Nodes + view.Garbage.Keys))
            {
                // The totals also include nodes and keys that were created after this view and replaced again. The view does not
                // refer to those, so limit each difference by the size of the view itself.
                bytes += next is null ? view.Bytes : Math.Min(next.Garbage.Keys - view.Garbage.Keys, 2 * view.Bytes)
                    + (next.Garbage.Revisions - view.Garbage.Revisions)
                    + Math.Min(next.Garbage.Nodes - view.Garbage.Nodes, (long)view.Changed.Size * SlotSize);
                next = view;
            }
        }

        return bytes;
    }

    public IndexGarbageTotals WithNodes(long count) => this with { Nodes = count * KeyHistoryTreeNode.Fanout * SlotSize / 2 };

    public IndexGarbageTotals With(KeyHistory history) => history.Count > PackedRunBuilder.MaxRevisions
        ? this with { Revisions = Revisions + history.Size } : this with { Keys = Keys + history.Size };

    public IndexGarbageTotals With(PackedKeyRun? run) => this with { Keys = Keys + (run?.Size ?? 0) };
}
