namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The revision of a change: the main revision is the number of the transaction, the sub-revision that of the change within it.
/// </summary>
internal readonly record struct Revision(long Main, int Sub, bool IsTombstone) : IComparable<Revision>
{
    public int CompareTo(Revision other) => Main != other.Main ? Main.CompareTo(other.Main) : Sub.CompareTo(other.Sub);

    /// <summary>
    /// Returns those of a key's revisions that stay in the index after a compaction at <paramref name="compacted"/>: all later
    /// ones, and the last one at or before the compaction if that is a put. The database also keeps the tombstones of the
    /// compacted revision itself (spec 02 §1). The index drops them, because no read looks them up, and so a deletion followed by
    /// one compaction frees all memory of a key.
    /// </summary>
    internal static ReadOnlySpan<Revision> KeptOf(ReadOnlySpan<Revision> revisions, long compacted)
    {
        int later = 0;
        while (later < revisions.Length && revisions[later].Main <= compacted)
        {
            later++;
        }

        return revisions[(later == 0 || revisions[later - 1].IsTombstone ? later : later - 1)..];
    }
}
