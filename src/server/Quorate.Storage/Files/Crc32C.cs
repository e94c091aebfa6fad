using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace Quorate.Storage.Files;

/// <summary>
/// CRC-32 with Castagnoli's polynomial, which etcd uses for all its files. The initial value and the final XOR are all ones
/// (spec 05).
/// </summary>
/// <remarks>
/// A native executable learns only when it runs whether the processor has the CRC instruction. <see cref="BitOperations"/> would
/// ask at every word, which takes longer than the instruction. So the loops here ask once, and are compiled for both answers.
/// </remarks>
internal static class Crc32C
{
    private interface IStep
    {
        static abstract uint Add(uint state, ulong word);
    }

    /// <summary>Continues a checksum with more bytes: Update(Update(0, x), y) is the checksum of x followed by y.</summary>
    public static uint Update(uint checksum, ReadOnlySpan<byte> bytes) =>
        ~(Sse42.X64.IsSupported ? Update<Instruction>(~checksum, bytes) : Update<Portable>(~checksum, bytes));

    private static uint Update<TStep>(uint state, ReadOnlySpan<byte> bytes)
        where TStep : struct, IStep
    {
        foreach (ulong word in MemoryMarshal.Cast<byte, ulong>(bytes))
        {
            state = TStep.Add(state, BitConverter.IsLittleEndian ? word : BinaryPrimitives.ReverseEndianness(word));
        }

        foreach (byte next in bytes[^(bytes.Length % sizeof(ulong))..])
        {
            state = BitOperations.Crc32C(state, next);
        }

        return state;
    }

    /// <summary>
    /// Four interleaved checksums, each over every fourth word. A single one would be slower, because each of its steps waits for
    /// the previous one. Their combined value differs from the result of <c>Update</c>.
    /// </summary>
    internal readonly record struct Interleaved(uint A, uint B, uint C, uint D)
    {
        public static Interleaved Empty => new(1, 2, 3, 4);

        public uint Value => BitOperations.Crc32C(BitOperations.Crc32C(A, B | ((ulong)C << 32)), D);

        /// <param name="bytes">A multiple of 32 bytes, or of 8 if they are the last.</param>
        public Interleaved Add(ReadOnlySpan<byte> bytes) =>
            Sse42.X64.IsSupported ? Add<Instruction>(bytes) : Add<Portable>(bytes);

        private Interleaved Add<TStep>(ReadOnlySpan<byte> bytes)
            where TStep : struct, IStep
        {
            uint a = A, b = B, c = C, d = D;
            ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(bytes);
            for (; words.Length >= 4; words = words[4..])
            {
                a = TStep.Add(a, words[0]);
                b = TStep.Add(b, words[1]);
                c = TStep.Add(c, words[2]);
                d = TStep.Add(d, words[3]);
            }

            foreach (ulong word in words)
            {
                a = TStep.Add(a, word);
            }

            return new(a, b, c, d);
        }
    }

    private readonly struct Instruction : IStep
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static uint Add(uint state, ulong word) => (uint)Sse42.X64.Crc32(state, word);
    }

    private readonly struct Portable : IStep
    {
        public static uint Add(uint state, ulong word) => BitOperations.Crc32C(state, word);
    }
}
