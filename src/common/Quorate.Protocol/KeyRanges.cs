using Google.Protobuf;

namespace Quorate.Protocol;

/// <summary>
/// Key ranges in etcd's encoding: an empty end means a single key, an end of one zero byte an open end (spec 02 §1).
/// </summary>
internal static class KeyRanges
{
    /// <summary>
    /// Returns the range end for all keys that begin with a prefix. If the prefix is empty or has only 0xff bytes, no key is
    /// above all of them, so the result is the open end.
    /// </summary>
    public static byte[] EndOfPrefix(ReadOnlySpan<byte> prefix)
    {
        byte[] end = prefix.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
        {
            return [0];
        }

        end[^1]++;
        return end;
    }

    public static bool Overlap(ByteString oneKey, ByteString oneEnd, ByteString otherKey, ByteString otherEnd) =>
        IsBefore(oneKey, otherKey, otherEnd) && IsBefore(otherKey, oneKey, oneEnd);

    /// <summary>
    /// Whether a key sorts before the exclusive end of a range. If the range is a single key, that key counts too.
    /// </summary>
    private static bool IsBefore(ByteString key, ByteString start, ByteString end) => end.IsEmpty
        ? key.Span.SequenceCompareTo(start.Span) <= 0
        : end.Span.SequenceEqual([(byte)0]) || key.Span.SequenceCompareTo(end.Span) < 0;
}
