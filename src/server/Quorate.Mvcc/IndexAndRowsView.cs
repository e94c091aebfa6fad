using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc;

/// <summary>
/// What one reader sees: an index and rows from the same database. They may contain changes after <paramref name="Revision"/>,
/// which the reader must ignore.
/// </summary>
/// <param name="Revision">The newest revision that the reader may use.</param>
/// <param name="Compacted">
/// The revision of the last compaction when the read began. The reader may use it and all later ones, however long it takes.
/// </param>
/// <param name="Rows">The view that has the rows. The reader must release it.</param>
internal readonly record struct IndexAndRowsView(
    StoreState State, long Revision, long Compacted, KeyIndexView Root, BackendView Rows)
{
    public StoreStateView View => new(Revision, Compacted, Root, Rows);
}
