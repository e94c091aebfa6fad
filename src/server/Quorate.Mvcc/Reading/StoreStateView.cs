using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Reading;

/// <summary>An index and the rows that belong to it, with the revisions that can be read from them.</summary>
/// <param name="Rows">The view of the database that has the rows. Whoever acquires the state must release it.</param>
internal readonly record struct StoreStateView(long Revision, long Compacted, KeyIndexView Root, BackendView Rows);
