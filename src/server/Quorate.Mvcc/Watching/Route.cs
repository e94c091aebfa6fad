using Quorate.Mvcc.Backing;

namespace Quorate.Mvcc.Watching;

/// <summary>A single key or a prefix, under which a hash lookup finds watchers.</summary>
internal readonly record struct Route(byte[] Key, bool IsPrefix)
{
    /// <summary>Each length of a prefix costs one lookup for each change, so the lengths are limited.</summary>
    private const int MaxPrefixLength = 256;

    /// <summary>
    /// Returns the route of a range. Unless the range is a key or a prefix, that is a prefix that all its keys have.
    /// </summary>
    /// <param name="isExact">Whether the range has all keys of the route.</param>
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

        bool isPrefix = KeyRange.EndOfPrefix(range.Start).AsSpan().SequenceEqual(range.End);
        int length = isPrefix ? range.Start.Length : range.Start.AsSpan().CommonPrefixLength(range.End);
        isExact = isPrefix && length <= MaxPrefixLength;
        return new Route(isExact ? range.Start : range.Start[..Math.Min(length, MaxPrefixLength)], IsPrefix: true);
    }

    public bool Equals(Route other) => IsPrefix == other.IsPrefix && ByteOrder.Instance.Equals(Key, other.Key);

    public override int GetHashCode() => ByteOrder.Instance.GetHashCode(Key);
}
