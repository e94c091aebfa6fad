using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Some consecutive rows of a response, with what is needed to find them again in a later view of the database. If the rows are
/// those of consecutive keys in the index, the first key and the count are enough, so a response of any length takes little
/// memory.
/// </summary>
internal sealed class RowChunk
{
    public required int Count { get; init; }

    /// <summary>The revisions of the rows; null if they are those of the keys from <see cref="FirstKey"/> on.</summary>
    public Revision[]? Revisions { get; init; }

    public byte[]? FirstKey { get; init; }

    public ReadPosition Position { get; init; }

    /// <inheritdoc cref="ResponseRows.Size"/>
    public long Size { get; init; }

    /// <summary>
    /// The bytes that <see cref="KeysOnlyRowBuilder"/> has allocated for the rows; 0 if all of them are stored ones.
    /// </summary>
    public int BuiltBytes { get; init; }

    /// <summary>The next chunk of the response; null for the last one.</summary>
    public RowChunk? Next { get; set; }

    /// <summary>The rows in the present view of their <see cref="MovableReadHold"/>; null if they have to be looked up.</summary>
    public Row[]? Rows { get; set; }

    /// <summary>
    /// The next chunk in the list of those whose rows <c>MovableReadHold.Keep</c> has kept. The list lets the read drop all these
    /// rows when it leaves its view of the database.
    /// </summary>
    public RowChunk? NextKept { get; set; }

    /// <summary>
    /// Returns the revisions of the rows. Unless the chunk stores them, it finds them by walking the index from <c>FirstKey</c>
    /// on.
    /// </summary>
    /// <param name="keys">If not null, it receives the key of each row, but only when the index is walked.</param>
    public Revision[] RevisionsIn(KeyIndexView index, FoundKey[]? keys)
    {
        if (Revisions is not null)
        {
            return Revisions;
        }

        var revisions = new Revision[Count];
        int found = 0;
        foreach (FoundKey key in index.Range(FirstKey!, null, deletedBy: Position.MaxCompaction))
        {
            keys?[found] = key;
            if (Position.TryGet(key, out revisions[found]) && ++found == Count)
            {
                break;
            }
        }

        return revisions;
    }
}
