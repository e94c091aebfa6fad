using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Reading;

/// <summary>Finds the rows of revisions in a view of the database.</summary>
internal static class RowFetcher
{
    /// <summary>
    /// The number of rows that are looked up together. It is about the number of cache misses that a processor can wait for at
    /// once.
    /// </summary>
    private const int GroupSize = 16;

    /// <summary>Returns the row of one revision.</summary>
    /// <exception cref="Storage.StorageException">The database lacks the row.</exception>
    public static Row Fetch(BackendView view, Revision revision, BoltFinder? finder = null) =>
        view.TryGetRow(revision.Main, revision.Sub, out Row row, finder)
            ? row
            : throw new Storage.StorageException($"bucket key has no row of revision {revision.Main}_{revision.Sub}");

    /// <summary>
    /// Returns the rows in the order of the revisions. Where the view allows it, it looks them up in ascending order of revision,
    /// as the database stores them, because neighbouring rows are found quickly.
    /// </summary>
    /// <exception cref="Storage.StorageException">The database lacks a row.</exception>
    public static Row[] Fetch(BackendView view, ReadOnlySpan<Revision> revisions)
    {
        var rows = new Row[revisions.Length];
        if (!IsAscending(revisions) && view.PrefetchingFinder() is { } staged)
        {
            int[] order = OrderOf(revisions);
            for (int from = 0; from < order.Length; from += GroupSize)
            {
                FetchGroup(view, staged, revisions, order.AsSpan(from, Math.Min(GroupSize, order.Length - from)), rows);
            }

            return rows;
        }

        BoltFinder? finder = revisions.Length > 1 ? view.Finder() : null;
        for (int index = 0; index < rows.Length; index++)
        {
            rows[index] = Fetch(view, revisions[index], finder);
        }

        return rows;
    }

    /// <summary>
    /// Looks up a group of rows in three passes (find the leaf, prefetch the key, read the value), so that their cache misses
    /// overlap.
    /// </summary>
    /// <param name="group">Indexes of <paramref name="revisions"/> and <paramref name="rows"/>.</param>
    private static void FetchGroup(BackendView view, PrefetchingFinder finder, ReadOnlySpan<Revision> revisions,
        ReadOnlySpan<int> group, Row[] rows)
    {
        Span<byte> key = stackalloc byte[RevisionKey.Length];
        Span<PrefetchingFinder.Place> places = stackalloc PrefetchingFinder.Place[group.Length];
        for (int index = 0; index < group.Length; index++)
        {
            Revision revision = revisions[group[index]];
            RevisionKey.Write(key, revision.Main, revision.Sub);
            places[index] = finder.Locate(key);
        }

        foreach (PrefetchingFinder.Place place in places)
        {
            finder.Prefetch(place);
        }

        for (int index = 0; index < group.Length; index++)
        {
            Revision revision = revisions[group[index]];
            RevisionKey.Write(key, revision.Main, revision.Sub);
            bool isFound = finder.TryGet(places[index], key, out ReadOnlySpan<byte> value);
            rows[group[index]] = isFound ? new Row(value) : Fetch(view, revision);
        }
    }

    private static bool IsAscending(ReadOnlySpan<Revision> revisions)
    {
        int index = 1;
        while (index < revisions.Length && revisions[index - 1].Main <= revisions[index].Main)
        {
            index++;
        }

        return index >= revisions.Length;
    }

    private static int[] OrderOf(ReadOnlySpan<Revision> revisions)
    {
        var mains = new long[revisions.Length];
        var order = new int[mains.Length];
        for (int index = 0; index < order.Length; index++)
        {
            mains[index] = revisions[index].Main;
            order[index] = index;
        }

        Array.Sort(mains, order);
        return order;
    }
}
