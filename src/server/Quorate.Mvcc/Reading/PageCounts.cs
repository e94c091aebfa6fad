namespace Quorate.Mvcc.Reading;

/// <summary>
/// Remembers how many keys follow the last pages of paged lists. Each response has the number of all keys left in its range, and
/// at an earlier revision the index can only count them one by one. Without this, a list would take time with the square of its
/// length. The keys of a revision never change, so no count is ever wrong. It is thread-safe.
/// </summary>
internal sealed class PageCounts
{
    /// <summary>The number of lists that can be read at the same time.</summary>
    private const int Lists = 64;

    /// <summary>Fewer keys are counted quickly, and would only push out other records.</summary>
    private const int LeastCount = 100;

    /// <summary>In bytes. Longer keys are not kept, which limits the memory.</summary>
    private const int MaxKey = 4096;

    private readonly Rest?[] _rests = new Rest?[Lists];
    private int _added;

    /// <summary>
    /// Returns the number of keys at a revision, from an existing one to the end of a range; null if it is unknown.
    /// </summary>
    /// <param name="below">The exclusive end; null for an open range.</param>
    public long? Find(long revision, byte[] first, byte[]? below) => Array.Find(_rests, rest => rest?.Revision == revision
        && rest.First.AsSpan().SequenceEqual(first) && rest.Below.AsSpan().SequenceEqual(below))?.Count;

    /// <summary>Records what <see cref="Find"/> returns, in the place of the oldest record.</summary>
    public void Add(long revision, byte[] first, byte[]? below, long count)
    {
        if (count >= LeastCount && first.Length <= MaxKey && below is not { Length: > MaxKey })
        {
            Volatile.Write(ref _rests[(uint)Interlocked.Increment(ref _added) % Lists], new Rest(revision, first, below, count));
        }
    }

    private sealed record Rest(long Revision, byte[] First, byte[]? Below, long Count);
}
