using Quorate.Mvcc.Backing;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// A cursor over the rows of a range response. It is a struct, so a copy stays where it is when the original moves on.
/// </summary>
/// <param name="skipped">The number of rows at the start of the first chunk that the cursor skips.</param>
/// <param name="count">The number of rows that the cursor visits.</param>
internal struct RowCursor(MovableReadHold read, RowChunk? first, int skipped, long count)
{
    /// <summary>
    /// How many rows ahead the cursor prefetches into the processor's cache. Rows are stored by revision, so those of
    /// neighbouring keys are scattered over the file.
    /// </summary>
    private const int Lookahead = 6;

    private RowChunk? _chunk = first;
    private int _index = skipped;
    private long _left = count;

    public readonly bool HasRow => _left > 0;

    /// <summary>
    /// The current row. The caller must be inside <see cref="LongReadHold.Enter"/>, and the row is valid only until the caller
    /// leaves that scope.
    /// </summary>
    public readonly Row Row => (_chunk!.Rows ?? read.Load(_chunk))[_index];

    public void MoveNext()
    {
        _left--;
        if (++_index == _chunk!.Count)
        {
            (_chunk, _index) = (_chunk.Next, 0);
        }
        else if (_chunk.Rows is { } rows && _index + Lookahead < rows.Length)
        {
            rows[_index + Lookahead].Prefetch();
        }
    }
}
