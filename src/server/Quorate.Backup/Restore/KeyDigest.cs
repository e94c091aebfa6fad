using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Quorate.Backup.Restore;

/// <summary>Stands for a key in large sets. It is cryptographic, because clients choose the keys.</summary>
internal static class KeyDigest
{
    public static UInt128 Of(ReadOnlySpan<byte> key)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(key, hash);
        return BinaryPrimitives.ReadUInt128LittleEndian(hash);
    }
}
