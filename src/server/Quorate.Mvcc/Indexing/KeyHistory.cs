namespace Quorate.Mvcc.Indexing;

/// <summary>A key and its revisions, oldest first. Compaction creates a new history instead of changing this one.</summary>
/// <remarks>
/// The writer appends revisions while readers search them without a lock. A reader first reads the number of revisions and then
/// the array. The writer stores each revision before it publishes the new number, and existing revisions never change, so a
/// reader always finds the same result for its revision.
/// </remarks>
internal sealed class KeyHistory(byte[] key)
{
    private Revision _first;
    private Revision[]? _later;
    private int _count;
    private long _created;
    private long _version;

    /// <summary>
    /// The newest main revision if it is a put with sub-revision 0, as nearly all are; otherwise 0. One atomic read of it saves
    /// most readers a cache miss in the array.
    /// </summary>
    private long _newestPut;

    public byte[] Key => key;

    /// <summary>Whether the key is also in a packed run. This history then replaces the revision there.</summary>
    public bool IsPacked { get; set; }

    /// <summary>
    /// The create revision of the key's current generation, that is, since it was last created. Only the writer may read it.
    /// </summary>
    public long Created => _created;

    /// <summary>The version of the key in its current generation; 0 after a deletion. Only the writer may read it.</summary>
    public long Version => _version;

    public int Count => Volatile.Read(ref _count);

    public Revision Oldest => _first;

    public Revision Newest => _newestPut > 0 ? new Revision(_newestPut, 0, false) : At(_later, _count - 1);

    /// <summary>Whether the newest revision is not a deletion. Only the writer may read it.</summary>
    public bool IsLive { get; private set; }

    /// <summary>
    /// Helps to count the live keys. Packed runs (<see cref="PackedRun"/>) store keys compactly, and each of their keys counts
    /// as live. A history corrects this: by 1 if its key is live but in no run, by -1 if it is in a run but deleted.
    /// </summary>
    public int Surplus => (IsLive ? 1 : 0) - (IsPacked ? 1 : 0);

    /// <summary>
    /// Whether a packed run can replace the history: it has no revision, or a single one that is not a deletion.
    /// </summary>
    public bool CanBePacked => _count == 0
        || (_count == 1 && !_first.IsTombstone && PackedRunBuilder.CanPack(_first, Created, Version));

    public void Add(Revision revision, long created, long version)
    {
        int count = _count;
        if (count == 0)
        {
            _first = revision;
        }
        else
        {
            if (_later is null || count > _later.Length)
            {
                var larger = new Revision[count < 4 ? count : count * 2];
                _later?.CopyTo(larger, 0);
                Volatile.Write(ref _later, larger);
            }

            _later[count - 1] = revision;
        }

        IsLive = !revision.IsTombstone;
        Volatile.Write(ref _newestPut, revision is { Sub: 0, IsTombstone: false } ? revision.Main : 0);
        Volatile.Write(ref _count, count + 1);
        Volatile.Write(ref _created, created);
        Volatile.Write(ref _version, version);
    }

    /// <summary>Returns the create revision and the version of a completed put; null if the history has a later change.</summary>
    /// <remarks>
    /// Any thread may call it. The writer publishes a revision before its numbers, and this method reads them in the opposite
    /// order. If it has read a number of a later change, it therefore also sees that change, and returns null.
    /// </remarks>
    public (long Created, long Version)? GenerationOf(Revision put)
    {
        (long created, long version) = (Volatile.Read(ref _created), Volatile.Read(ref _version));
        return TryGet(long.MaxValue, out Revision newest) && newest == put ? (created, version) : null;
    }

    /// <summary>
    /// Finds the last revision at or before a main revision. Returns false if there is none, or if it is a deletion.
    /// </summary>
    public bool TryGet(long at, out Revision revision)
    {
        if (Volatile.Read(ref _newestPut) is > 0 and long newest && newest <= at)
        {
            revision = new Revision(newest, 0, false);
            return true;
        }

        int index = LastNotAbove(at, out Revision[]? later);
        revision = index < 0 ? default : At(later, index);
        return index >= 0 && !revision.IsTombstone;
    }

    /// <summary>
    /// Finds the last revision before a change of a transaction. Returns false if there is none, or a deletion.
    /// </summary>
    public bool TryGetBefore(long main, int sub, out Revision revision)
    {
        int index = LastNotAbove(main, out Revision[]? later);
        while (index >= 0 && At(later, index) is var last && last.Main == main && last.Sub >= sub)
        {
            index--;
        }

        revision = index < 0 ? default : At(later, index);
        return index >= 0 && !revision.IsTombstone;
    }

    /// <summary>Whether the key was deleted in a main revision, even if the same transaction put it again.</summary>
    public bool IsDeletedIn(long main)
    {
        int index = LastNotAbove(main, out Revision[]? later);
        while (index >= 0 && At(later, index) is { IsTombstone: false } put && put.Main == main)
        {
            index--;
        }

        return index >= 0 && At(later, index).Main == main;
    }

    /// <summary>Adds the revisions up to a main revision to a list, oldest first.</summary>
    public void CopyRevisions(long at, List<Revision> revisions)
    {
        int last = LastNotAbove(at, out Revision[]? later);
        for (int index = 0; index <= last; index++)
        {
            revisions.Add(At(later, index));
        }
    }

    /// <summary>
    /// Returns the history after a compaction at a revision, and adds the removed revisions to a list. Kept are all revisions
    /// above the given one, and the last one at or below it, unless that is an earlier deletion (spec 02 §1). Returns this
    /// history if nothing is removed. Returns null if nothing is left and the key is in no packed run.
    /// </summary>
    public KeyHistory? Compact(long at, List<Revision> removed)
    {
        int last = LastNotAbove(at, out Revision[]? later);
        if (last < 0)
        {
            return this;
        }

        int first = IsKept(At(later, last), at) ? last : last + 1;
        if (first == 0)
        {
            return this;
        }

        for (int index = 0; index < first; index++)
        {
            removed.Add(At(later, index));
        }

        if (first == _count)
        {
            return IsPacked ? new KeyHistory(key) { IsPacked = true } : null;
        }

        // All revisions except the first are in the array.
        var compacted = new KeyHistory(key)
        {
            _first = At(later, first),
            _count = _count - first,
            _newestPut = _newestPut,
            _created = _created,
            _version = _version,
            IsLive = IsLive,
            IsPacked = IsPacked,
        };
        compacted._later = compacted._count > 1 ? later![first..(_count - 1)] : null;
        return compacted;
    }

    /// <summary>The one revision at or below a compaction's that the compaction keeps; null if it keeps none.</summary>
    public Revision? KeptByCompaction(long at) =>
        LastNotAbove(at, out Revision[]? later) is >= 0 and int last && IsKept(At(later, last), at) ? At(later, last) : null;

    /// <summary>Returns one of the revisions, counted from the oldest; null beyond the newest.</summary>
    public Revision? RevisionAt(int position) =>
        position < Volatile.Read(ref _count) ? At(Volatile.Read(ref _later), position) : null;

    private static bool IsKept(Revision last, long at) => !last.IsTombstone || last.Main == at;

    private Revision At(Revision[]? later, int index) => index == 0 ? _first : later![index - 1];

    private int LastNotAbove(long at, out Revision[]? later)
    {
        int count = Volatile.Read(ref _count);
        later = Volatile.Read(ref _later);
        int low = 0, high = count - 1;

        // Nearly all reads ask for the newest revision, so check that first.
        if (high >= 0 && At(later, high).Main <= at)
        {
            return high;
        }

        while (low <= high)
        {
            int middle = (low + high) >>> 1;
            if (At(later, middle).Main <= at)
            {
                low = middle + 1;
            }
            else
            {
                high = middle - 1;
            }
        }

        return high;
    }
}
