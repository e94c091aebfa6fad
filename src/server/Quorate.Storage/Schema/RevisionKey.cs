using System.Buffers.Binary;

namespace Quorate.Storage.Schema;

/// <summary>
/// The keys in the bucket "key": main revision, '_', sub-revision, and a final 't' if the revision is a deletion (spec 05 §5).
/// The byte order of the keys is the order of the revisions.
/// </summary>
internal static class RevisionKey
{
    public const int Length = 17;
    public const int TombstoneLength = 18;

    public static byte[] Encode(long main, long sub, bool isTombstone)
    {
        var key = new byte[isTombstone ? TombstoneLength : Length];
        Write(key, main, sub, isTombstone);
        return key;
    }

    /// <summary>Writes a whole key, and returns its length.</summary>
    internal static int Write(Span<byte> key, long main, long sub, bool isTombstone)
    {
        Write(key, main, sub);
        if (isTombstone)
        {
            key[Length] = (byte)'t';
        }

        return isTombstone ? TombstoneLength : Length;
    }

    /// <summary>Writes the first 17 bytes of a key: the revision without the mark of a deletion.</summary>
    public static void Write(Span<byte> key, long main, long sub)
    {
        BinaryPrimitives.WriteInt64BigEndian(key, main);
        key[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(key[9..], sub);
    }

    /// <summary>Decodes a key. Throws <see cref="StorageException"/> if it is not a revision.</summary>
    public static (long Main, long Sub, bool IsTombstone) Decode(ReadOnlySpan<byte> key) =>
        key.Length is Length or TombstoneLength && key[8] == '_'
            ? (BinaryPrimitives.ReadInt64BigEndian(key), BinaryPrimitives.ReadInt64BigEndian(key[9..]),
            key.Length == TombstoneLength)
            : throw new StorageException($"bucket key: {Convert.ToHexStringLower(key)} is not a revision");
}
