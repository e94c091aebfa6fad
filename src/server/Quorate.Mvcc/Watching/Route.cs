using Quorate.Mvcc.Backing;
using Quorate.Protocol;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// A single key or a key prefix, under which watchers are registered. The watchers of a changed key are found by hash lookups of
/// the key and of its prefixes.
/// </summary>
internal readonly record struct Route(byte[] Key, bool IsPrefix)
{
    /// <summary>
    /// The maximum length of a route's prefix in bytes. Each distinct length in use costs one lookup for every changed key, so a
    /// longer prefix is truncated.
    /// </summary>
    private const int MaxPrefixLength = 256;

    /// <summary>
    /// Returns the route of a range. For a range that is neither a single key nor a prefix, the route is a prefix that all its
    /// keys share.
    /// </summary>
    /// <param name="isExact">
    /// Whether every key of the route is in the range. If not, the route's events must be filtered for a watcher of the range.
    /// </param>
    public static Route Of(KeyRange range, out bool isExact)
    {
        if (range.IsSingleKey)
        {
            isExact = true;
            return new Route(range.Start, IsPrefix: false);
        }

        if (range.IsOpen)
        {
            isExact = range.Start is [0];
            return new Route([], IsPrefix: true);
        }

        bool isPrefix = KeyRanges.EndOfPrefix(range.Start).AsSpan().SequenceEqual(range.End);
        int length = isPrefix ? range.Start.Length : range.Start.AsSpan().CommonPrefixLength(range.End);
        isExact = isPrefix && length <= MaxPrefixLength;
        return new Route(isExact ? range.Start : range.Start[..Math.Min(length, MaxPrefixLength)], IsPrefix: true);
    }

    public bool Equals(Route other) => IsPrefix == other.IsPrefix && ByteOrder.Instance.Equals(Key, other.Key);

    public override int GetHashCode() => ByteOrder.Instance.GetHashCode(Key);
}
