using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Quorate.Backup.Restore;

/// <summary>
/// A 128-bit digest that represents a key in large sets, to save memory. The hash is cryptographic, because clients choose the
/// keys and could otherwise cause collisions.
/// </summary>
internal static class KeyDigest
{
    public static UInt128 Of(ReadOnlySpan<byte> key)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(key, hash);
        return BinaryPrimitives.ReadUInt128LittleEndian(hash);
    }
}
