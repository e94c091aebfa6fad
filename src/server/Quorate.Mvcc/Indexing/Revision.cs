using System.ComponentModel;

namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The revision of a change: the main revision is the number of the transaction, the sub-revision that of the change within it.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct Revision(long Main, int Sub, bool IsTombstone) : IComparable<Revision>
{
    public int CompareTo(Revision other) => Main != other.Main ? Main.CompareTo(other.Main) : Sub.CompareTo(other.Sub);
}
