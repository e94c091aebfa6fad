using System.Runtime.CompilerServices;
using Quorate.Storage;

namespace Quorate.Mvcc.Indexing;

/// <summary>A key and its revisions, oldest first. Compaction creates a new history instead of changing this one.</summary>
/// <remarks>
/// The writer appends revisions while readers search them without a lock. A reader first reads the number of revisions and then
/// the array. The writer stores each revision before it publishes the new number, and existing revisions never change, so a
/// reader always finds the same result for its revision.
/// </remarks>
internal sealed class KeyHistory(byte[] key)
{
    /// <summary>
    /// The fixed memory overhead of a history in bytes: the object itself with the headers of its two arrays, its share of the
    /// tree and of a copy of the tree, and its entries in a <see cref="TombstoneList"/> once it is deleted.
    /// </summary>
    public const int BaseSize = 210;

    private Revision _first;
    private Revision[]? _later;
    private int _count;
    private long _created;
    private long _version;

    /// <summary>
    /// The main revision of the key's newest change if that is a put with sub-revision 0, as nearly all are; otherwise 0. One
    /// atomic read of it saves most readers a cache miss in <c>_later</c>.
    /// </summary>
    private long _newestPut;

    public byte[] Key => key;

    /// <summary>Whether the key is also in a packed run. This history then replaces the revisions there.</summary>
    public bool IsPacked { get; set; }

    /// <summary>Whether the key's packed run counts it as live, because the run has no tombstone for it.</summary>
    public bool IsCountedInRun { get; set; }

    /// <summary>Whether the history was added to the <see cref="KeyHistoryTree"/>. Only the writer may read it.</summary>
    public bool IsInTree { get; set; }

    /// <summary>
    /// The create revision of the key's current generation, that is, since it was last created; 0 after a deletion. Only the
    /// writer may read it.
    /// </summary>
    public long Created => _created;

    /// <summary>The version of the key in its current generation; 0 after a deletion. Only the writer may read it.</summary>
    public long Version => _version;

    /// <summary>
    /// Set when a compaction or packing takes this history out of the index, before that change is published. Later revisions of
    /// the key are not added to this object.
    /// </summary>
    public bool IsReplaced { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public int Count => Volatile.Read(ref _count);

    public Revision Oldest => _first;

    public Revision Newest => _newestPut > 0 ? new Revision(_newestPut, 0, false) : At(_later, _count - 1);

    /// <summary>Whether the newest revision is not a deletion. Only the writer may read it.</summary>
    public bool IsLive { get; private set; }

    /// <summary>
    /// Helps to count the live keys. Packed runs count their own keys, and a history corrects this: by 1 if its key is live but
    /// no run counts it, by -1 if a run counts it although it is deleted.
    /// </summary>
    public int Surplus => (IsLive ? 1 : 0) - (IsCountedInRun ? 1 : 0);

    /// <summary>
    /// The memory of the history in bytes. It includes room for a tombstone, so that deleting the key does not increase it. Only
    /// the writer may read it.
    /// </summary>
    public long Size =>
        BaseSize + key.Length + ((long)Math.Max(_later?.Length ?? 0, IsLive ? _count : 0) * Unsafe.SizeOf<Revision>());

    /// <summary>Creates a history with the given revisions. Its array is exactly as long as they need, to save memory.</summary>
    /// <param name="revisions">At least one.</param>
    public static KeyHistory Of(byte[] key, ReadOnlySpan<Revision> revisions, long created, long version)
    {
        Revision[]? later = revisions.Length > 1 ? LargeAllocation.Array<Revision>(revisions.Length - 1) : null;
        var history = new KeyHistory(key) { _later = later };
        foreach (Revision revision in revisions)
        {
            history.Add(revision, created, version);
        }

        return history;
    }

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
                // A deletion is accepted even when memory is full. So the array grows by only one element for a tombstone, which
                // Size has counted in advance. A long array grows in small steps, because it may be most of the member's data.
                int step = 4 + Math.Max(Math.Min(count / 4, 1024), count / 32);
                Revision[] larger = LargeAllocation.Array<Revision>(count < 4 || revision.IsTombstone ? count : count + step);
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

    /// <summary>
    /// Returns the key's create revision and version as of a put that <c>Add</c> has finished adding; null if the history has a
    /// later change.
    /// </summary>
    /// <remarks>
    /// Any thread may call it. The writer publishes a revision before its create revision and version, and this method reads them
    /// in the opposite order. If it has read a number of a later change, it therefore also sees that change, and returns null.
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
    /// Finds the last revision strictly before the given main revision and sub-revision. Returns false if there is none, or if it
    /// is a deletion.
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

    /// <summary>
    /// Returns the position of the oldest revision that survives a compaction at the given revision (see
    /// <see cref="Revision.KeptOf"/>). It equals <c>Count</c> if none survives.
    /// </summary>
    public int FirstKept(long compacted)
    {
        int last = LastNotAbove(compacted, out Revision[]? later);
        return last < 0 || At(later, last).IsTombstone ? last + 1 : last;
    }

    /// <summary>
    /// Returns the history after a compaction at a revision; this one if nothing is removed. If nothing is left, it returns null,
    /// or an empty history if the key is also in a packed run, whose revisions must stay hidden.
    /// </summary>
    public KeyHistory? Compact(long at)
    {
        int first = FirstKept(at);
        if (first == 0)
        {
            return this;
        }

        if (first == _count)
        {
            return IsPacked ? new(key) { IsPacked = true, IsCountedInRun = IsCountedInRun, IsInTree = IsInTree } : null;
        }

        // The oldest revision that survives goes into _first, and the remaining ones into a new array _later.
        var compacted = new KeyHistory(key)
        {
            _first = At(_later, first),
            _count = _count - first,
            _newestPut = _newestPut,
            _created = _created,
            _version = _version,
            IsLive = IsLive,
            IsPacked = IsPacked,
            IsCountedInRun = IsCountedInRun,
            IsInTree = IsInTree,
        };
        compacted._later = compacted._count > 1 ? LargeAllocation.Array<Revision>(compacted._count - 1) : null;
        _later.AsSpan(first..(_count - 1)).CopyTo(compacted._later);
        return compacted;
    }

    /// <summary>Returns one of the revisions, counted from the oldest; null beyond the newest.</summary>
    public Revision? RevisionAt(int position) =>
        position < Volatile.Read(ref _count) ? At(Volatile.Read(ref _later), position) : null;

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
