using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// A moment in the history of the store. For a read inside a transaction it lies between two changes of a revision.
/// </summary>
/// <param name="Changes">How many changes of the revision <paramref name="Main"/> are visible.</param>
internal readonly record struct ReadPosition(long Main, int Changes = int.MaxValue)
{
    public bool IsWholeRevision => Changes == int.MaxValue;

    /// <summary>
    /// The highest revision at which the store can be compacted without losing a row that is visible at this position. Within a
    /// revision it is one less, because a compaction at <c>Main</c> would remove the rows that the later changes of that revision
    /// replace.
    /// </summary>
    public long MaxCompaction => IsWholeRevision ? Main : Main - 1;

    /// <summary>Finds the revision that a key has at this moment. Returns false if the key does not exist then.</summary>
    public bool TryGet(in FoundKey key, out Revision revision)
    {
        bool exists = key.TryGet(Main, out revision);
        return revision.Main == Main && revision.Sub >= Changes ? key.TryGetBefore(Main, Changes, out revision) : exists;
    }
}
