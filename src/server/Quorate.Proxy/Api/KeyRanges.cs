using Google.Protobuf;

namespace Quorate.Proxy.Api;

/// <summary>
/// Key ranges in etcd's encoding: an empty end means a single key, an end of one zero byte an open end (spec 02 §1).
/// </summary>
internal static class KeyRanges
{
    public static bool Overlap(ByteString oneKey, ByteString oneEnd, ByteString otherKey, ByteString otherEnd) =>
        IsBefore(oneKey, otherKey, otherEnd) && IsBefore(otherKey, oneKey, oneEnd);

    /// <summary>
    /// Whether a key sorts before the exclusive end of a range. If the range is a single key, that key counts too.
    /// </summary>
    private static bool IsBefore(ByteString key, ByteString start, ByteString end) => end.IsEmpty
        ? key.Span.SequenceCompareTo(start.Span) <= 0
        : end.Span.SequenceEqual([(byte)0]) || key.Span.SequenceCompareTo(end.Span) < 0;
}
