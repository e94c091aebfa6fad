using System.ComponentModel;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The revision of a change: the main revision is the number of the transaction, the sub-revision that of the change within it.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct Revision(long Main, int Sub, bool IsTombstone) : IComparable<Revision>
{
    public int CompareTo(Revision other) => Main != other.Main ? Main.CompareTo(other.Main) : Sub.CompareTo(other.Sub);

    /// <summary>
    /// Returns what a compaction leaves of a key's revisions in the index: all that are later, and the last one at or before it
    /// if that is a put. The database also keeps the tombstones of the compacted revision itself (spec 02 §1). No read looks
    /// those up, and without them a deletion and one compaction free all memory of a key.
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
