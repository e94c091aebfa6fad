using System.Runtime.InteropServices;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc;

/// <summary>
/// Fetches the rows of many revisions. It looks them up in the order of the database, in groups, because neighbouring rows are
/// found quickly. The results have the order in which the revisions were added.
/// </summary>
/// <param name="find">Looks up one row.</param>
internal sealed class RowFetcher(BackendView view, List<Row> rows, Func<BackendView, Revision, BoltFinder?, Row> find)
{
    private const int BatchSize = 1024;

    private readonly BoltFinder? _finder = view.Finder();
    private readonly List<Revision> _revisions = [];
    private bool _isAscending = true;

    public void Add(Revision revision)
    {
        if (_revisions.Count == BatchSize)
        {
            Flush();
        }

        _isAscending &= _revisions.Count == 0 || _revisions[^1].Main <= revision.Main;
        _revisions.Add(revision);
    }

    /// <summary>Fetches the rows of the revisions that were added since the last group.</summary>
    public void Flush()
    {
        int[]? order = _isAscending ? null : Order();
        int first = rows.Count;
        CollectionsMarshal.SetCount(rows, first + _revisions.Count);
        Span<Row> found = CollectionsMarshal.AsSpan(rows)[first..];
        for (int index = 0; index < found.Length; index++)
        {
            int place = order?[index] ?? index;
            found[place] = find(view, _revisions[place], _finder);
        }

        _revisions.Clear();
        _isAscending = true;
        if (found.Length == BatchSize)
        {
            // Let other threads run. A write passes through several threads, and on a busy machine each would otherwise wait
            // until this thread's time slice ends.
            Thread.Yield();
        }
    }

    private int[] Order()
    {
        var mains = new long[_revisions.Count];
        var order = new int[mains.Length];
        for (int index = 0; index < order.Length; index++)
        {
            mains[index] = _revisions[index].Main;
            order[index] = index;
        }

        Array.Sort(mains, order);
        return order;
    }
}
