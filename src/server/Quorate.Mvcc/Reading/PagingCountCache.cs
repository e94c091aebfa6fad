namespace Quorate.Mvcc.Reading;

/// <summary>
/// Remembers, for recent paginated range requests, how many keys remain from the start of the next page. Each response must
/// report the number of all keys left in its range, and at an earlier revision the index can only count them one by one. Without
/// this cache, the time to list a range page by page would grow with the square of its length. The keys at a revision never
/// change, so a cached count is never wrong. It is thread-safe.
/// </summary>
internal sealed class PagingCountCache
{
    /// <summary>The number of cached counts, and so of paginated lists that can profit at the same time.</summary>
    private const int Lists = 64;

    /// <summary>Smaller counts are not cached. They are quick to compute, and would only displace other entries.</summary>
    private const int LeastCount = 100;

    /// <summary>The maximum length of a cached key in bytes, which limits the memory of the cache.</summary>
    private const int MaxKey = 4096;

    private readonly Rest?[] _rests = new Rest?[Lists];
    private int _added;

    /// <summary>
    /// Returns the number of keys at a revision from the key <paramref name="first"/> to the end of a range; null if it is not
    /// cached.
    /// </summary>
    /// <param name="below">The exclusive end; null for an open range.</param>
    public long? Find(long revision, byte[] first, byte[]? below) => Array.Find(_rests, rest => rest?.Revision == revision
        && rest.First.AsSpan().SequenceEqual(first) && rest.Below.AsSpan().SequenceEqual(below))?.Count;

    /// <summary>
    /// Caches a count for <see cref="Find"/> in place of the oldest entry, unless the count is small or a key is very long.
    /// </summary>
    public void Add(long revision, byte[] first, byte[]? below, long count)
    {
        if (count >= LeastCount && first.Length <= MaxKey && below is not { Length: > MaxKey })
        {
            Volatile.Write(ref _rests[(uint)Interlocked.Increment(ref _added) % Lists], new Rest(revision, first, below, count));
        }
    }

    private sealed record Rest(long Revision, byte[] First, byte[]? Below, long Count);
}
