namespace Quorate.Storage.Bolt;

/// <summary>
/// Returns free space in the database file to the file system while reads and writes continue. Small write transactions move
/// pages from the end of the file into free pages before them, until the end is free and the file can be truncated. This needs no
/// second file, and a crash leaves the state of the last commit. Only the thread that commits may use it.
/// </summary>
internal sealed class BoltShrinker(BoltDatabase database)
{
    /// <summary>Shrinking is worthwhile only if more than one in this many pages of the file is free.</summary>
    internal const int FreeShare = 8;

    /// <summary>
    /// The shrinker works in plans: lists of the pages to move from a section at the end of the file. The section has at least
    /// this many pages, if so many are free.
    /// </summary>
    private const int PagesPerPlan = 16_384;

    /// <summary>
    /// A plan (one batch of page moves) covers at least one in this many pages of the file, if so many are free. Each plan reads
    /// all branches, so the number of plans must not grow with the file.
    /// </summary>
    private const int PlansPerFile = 32;

    /// <summary>
    /// Free pages make shrinking worthwhile only if there are over this many more than when the shrinker last gave up.
    /// </summary>
    private const long Slack = 1024;

    /// <summary>A plan (one batch of page moves) that shortened the file by fewer pages than this counts as fruitless.</summary>
    private const long Progress = 64;

    /// <summary>
    /// The shrinker gives up after this many plans (batches of page moves) in a row that have hardly shortened the file. One
    /// alone proves nothing: a page that was moved becomes free only two commits later.
    /// </summary>
    private const int MaxFruitlessPlans = 3;

    /// <summary>
    /// In the search for sparse leaves, a step may read this many times as many pages as it may rewrite, because reading is much
    /// cheaper.
    /// </summary>
    private const int ReadsPerWrite = 4;

    private readonly Queue<PageLocation> _moves = [];
    private Queue<PageLocation>? _sparseCandidates;
    private long _sizeAtPlan = long.MaxValue;
    private int _fruitlessPlans;
    private long _unreclaimable;

    /// <summary>
    /// Whether <c>Step</c> should be called. That is so while planned moves remain or the end of the file is still to be cut off.
    /// It is also so if more than an eighth of the file is free, and over <c>Slack</c> pages more than the last attempt was
    /// unable to reclaim. On a full disk, the free part need not be an eighth.
    /// </summary>
    public bool IsWorthwhile()
    {
        long free = FreePages;
        _unreclaimable = Math.Min(_unreclaimable, free);
        return _moves.Count > 0 || database.Surplus > 0 || database.HasJustShrunk
            || free > Math.Max(_unreclaimable + Slack, database.IsDiskFull ? 0 : database.Size / database.PageSize / FreeShare);
    }

    private long FreePages => (long)database.FreePages.Count;

    /// <summary>
    /// Moves up to <paramref name="pages"/> pages in one transaction, or cuts a piece off the free end of the file. Returns false
    /// if it gives up because several batches of moves in a row have hardly shortened the file.
    /// </summary>
    public bool Step(int pages)
    {
        if (database.Truncate())
        {
            return true;
        }

        if (_moves.Count == 0 && !PlanMoves())
        {
            return false;
        }

        // Move at most a quarter as many pages as are free. The branches above the moved pages are rewritten too, and without
        // free pages for them the file would grow.
        int most = (int)Math.Clamp(FreePages / 4, 1, pages);
        using BoltWriteTransaction transaction = BeginMoving();
        for (int moved = 0, tried = 0; moved < most && tried < pages && _moves.TryDequeue(out PageLocation place); tried++)
        {
            moved += transaction.Bucket(place.Bucket).Move(place);
        }

        transaction.Commit();
        return true;
    }

    /// <summary>
    /// One step of a complete defragmentation. It first merges leaves that compactions have left sparse, then moves pages until
    /// the file has hardly any free space. Returns false when it is finished.
    /// </summary>
    public bool StepThoroughly(int pages)
    {
        _sparseCandidates ??= PlanJoining();
        if (_sparseCandidates.Count == 0)
        {
            if (Step(pages))
            {
                return true;
            }

            _sparseCandidates = null;
            return false;
        }

        List<PageLocation> sparse = NextSparse(pages);
        if (sparse.Count > 0)
        {
            using BoltWriteTransaction transaction = BeginMoving();
            foreach (PageLocation place in sparse)
            {
                transaction.Bucket(place.Bucket).JoinLeaves(place);
            }

            transaction.Commit();
        }

        return true;
    }

    /// <summary>
    /// Begins a transaction that carries over the id of the stored index (the file that caches the key index). That file stays
    /// valid, because moving pages changes no key or value.
    /// </summary>
    private BoltWriteTransaction BeginMoving()
    {
        BoltWriteTransaction transaction = database.BeginWrite();
        transaction.StoredIndexId = database.StoredIndexId;
        return transaction;
    }

    /// <summary>
    /// Plans the next moves: queues the used pages of a section at the end of the file, last page first. Returns false, and gives
    /// up, if several plans in a row have hardly shortened the file.
    /// </summary>
    private bool PlanMoves()
    {
        long size = database.Size / database.PageSize, free = FreePages + database.Pending.Count;
        _fruitlessPlans = _sizeAtPlan == long.MaxValue || size <= _sizeAtPlan - Progress ? 0 : _fruitlessPlans + 1;
        _sizeAtPlan = size;
        if (_fruitlessPlans == MaxFruitlessPlans)
        {
            _sizeAtPlan = long.MaxValue;
            _unreclaimable = FreePages;
            return false;
        }

        var found = new List<PageLocation>();
        ulong from = (ulong)Math.Max(size - Math.Clamp(free, 1, Math.Max(PagesPerPlan, size / PlansPerFile)), 0);
        using BoltReadTransaction reader = database.BeginRead();
        foreach (byte[] name in reader.BucketNames())
        {
            if (reader.Bucket(name) is { } bucket && bucket.RootId >= from)
            {
                found.Add(new PageLocation(name, [], bucket.RootId));
            }
        }

        reader.VisitBranches((bucket, branch, _) =>
        {
            for (int index = 0; index < branch.Count; index++)
            {
                if (branch.Child(index) >= from)
                {
                    found.Add(new PageLocation(bucket, branch.Key(index).ToArray(), branch.Child(index)));
                }
            }
        });
        foreach (PageLocation place in found.OrderByDescending(place => place.Page))
        {
            _moves.Enqueue(place);
        }

        // Continue even if there are no pages to move. The next transaction is still useful, because it releases the pages that
        // the last one freed.
        return true;
    }

    /// <summary>
    /// Collects the branches above the leaves. <c>NextSparse</c> checks later which of them have sparse leaves.
    /// </summary>
    private Queue<PageLocation> PlanJoining()
    {
        var places = new Queue<PageLocation>();
        using BoltReadTransaction reader = database.BeginRead();
        reader.VisitBranches((bucket, branch, isAboveLeaves) =>
        {
            if (isAboveLeaves)
            {
                places.Enqueue(new PageLocation(bucket, branch.Key(0).ToArray(), branch.Id));
            }
        });
        return places;
    }

    /// <summary>
    /// Returns the next branches whose leaves use less than three quarters of their space. Reads a limited number of pages, in
    /// proportion to <paramref name="pages"/>.
    /// </summary>
    private List<PageLocation> NextSparse(int pages)
    {
        var sparse = new List<PageLocation>();
        using BoltReadTransaction reader = database.BeginRead();
        long looked = 0, joined = 0;
        while (looked < pages * ReadsPerWrite && joined < pages && _sparseCandidates!.TryDequeue(out PageLocation place))
        {
            if (reader.FindBranch(place) is not { } branch)
            {
                continue;
            }

            long used = 0, count = 0;
            for (int index = 0; index < branch.Count; index++)
            {
                Page leaf = reader.PageAt(branch.Child(index));
                long length = (long)leaf.Pages * database.PageSize;

                // A leaf with one large value that leaves less than half a page unused counts as full. Merging two such leaves
                // would save no page.
                bool isDense = leaf.Count == 1 && length - leaf.UsedLength < database.PageSize / 2;
                used += isDense ? length : leaf.UsedLength;
                count += (long)leaf.Pages;
            }

            looked += count;
            if (used < count * database.PageSize * 3 / 4)
            {
                joined += count;
                sparse.Add(place);
            }
        }

        return sparse;
    }
}
