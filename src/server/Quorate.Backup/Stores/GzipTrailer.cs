using System.Security.Cryptography;

namespace Quorate.Backup.Stores;

/// <summary>
/// The end of a compressed file: an empty gzip member (RFC 1952) whose extra field holds the SHA-256 of all bytes before it.
/// The checksum of gzip itself misses changes to a header and to padding bits. Tools unpack the member to nothing.
/// </summary>
internal static class GzipTrailer
{
    public static int Length => Header.Length + SHA256.HashSizeInBytes + EmptyContent.Length;

    /// <summary>
    /// The gzip header of the trailer. It announces 36 extra bytes: a subfield named "QS", whose 32 bytes are the hash.
    /// </summary>
    private static ReadOnlySpan<byte> Header => [0x1f, 0x8b, 8, 4, 0, 0, 0, 0, 0, 0xff, 36, 0, (byte)'Q', (byte)'S', 32, 0];

    /// <summary>
    /// The rest of the trailer after the hash: an empty last deflate block, the CRC-32 of no data, and the length 0.
    /// </summary>
    private static ReadOnlySpan<byte> EmptyContent => [3, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    public static byte[] For(IncrementalHash hash) => [.. Header, .. hash.GetCurrentHash(), .. EmptyContent];
}
