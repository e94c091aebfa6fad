using System.Runtime.InteropServices;

namespace Quorate.Server.Recording;

/// <summary>
/// A 64-bit hash with a random seed for each process. Among the few thousand entries of a table, collisions are so unlikely that
/// equal hashes can be taken for equal data, which is not true of the 32 bits of <see cref="HashCode"/>.
/// </summary>
internal sealed class SeededHash : IEqualityComparer<byte[]>, IAlternateEqualityComparer<ReadOnlySpan<byte>, byte[]>
{
    /// <summary>Compares byte arrays by their content. It also lets a dictionary look up a span without copying it.</summary>
    public static readonly SeededHash Comparer = new();

    /// <summary>
    /// 2^64 divided by the golden ratio, the usual constant of multiplicative hashing, which spreads similar inputs widely.
    /// </summary>
    private const ulong Multiplier = 0x9e3779b97f4a7c15;

    private static readonly ulong s_salt = (ulong)Random.Shared.NextInt64();

    public static ulong Of(string text, ulong before) => Of(MemoryMarshal.AsBytes(text.AsSpan()), before);

    /// <param name="before">The hash of what precedes the data, so that several values can be hashed in a chain.</param>
    public static ulong Of(ReadOnlySpan<byte> data, ulong before = 0) => data.IsEmpty ? before : Absorb(data, before);

    public bool Equals(byte[]? x, byte[]? y) => x.AsSpan().SequenceEqual(y);

    public bool Equals(ReadOnlySpan<byte> alternate, byte[] other) => alternate.SequenceEqual(other);

    public int GetHashCode(byte[] obj) => (int)Of(obj);

    public int GetHashCode(ReadOnlySpan<byte> alternate) => (int)Of(alternate);

    public byte[] Create(ReadOnlySpan<byte> alternate) => alternate.ToArray();

    private static ulong Absorb(ReadOnlySpan<byte> data, ulong before)
    {
        ulong hash = (before ^ s_salt) + ((ulong)data.Length * Multiplier);
        if (data.Length < sizeof(ulong))
        {
            ulong word = 0;
            foreach (byte each in data)
            {
                word = (word << 8) | each;
            }

            return Mix(hash ^ word);
        }

        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(data[..^1]))
        {
            hash = Mix(hash ^ word);
        }

        return Mix(hash ^ MemoryMarshal.Read<ulong>(data[^sizeof(ulong)..]));
    }

    private static ulong Mix(ulong value) => Math.BigMul(value, Multiplier, out _) ^ (value * Multiplier);
}
