namespace Quorate.Http.Http2;

/// <summary>
/// The Huffman code for header strings (RFC 7541 §5.2, appendix B). It is canonical: codes of the same length are consecutive, in
/// the order of their symbols. So the lengths alone define all codes.
/// </summary>
internal static class HuffmanCode
{
    private const int EndOfString = 256;
    private const int MaxLength = 30;

    /// <summary>The length of each symbol's code in bits.</summary>
    private static readonly byte[] s_lengths =
    [
        13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28,
        28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
        6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6,
        5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
        13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
        7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
        15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5,
        6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
        20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,
        24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
        22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23,
        21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
        26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
        19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
        20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
        26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
        30,
    ];

    /// <summary>The symbols in the order of their codes.</summary>
    private static readonly short[] s_symbols =
        [.. Enumerable.Range(0, s_lengths.Length).OrderBy(symbol => s_lengths[symbol]).Select(symbol => (short)symbol)];

    /// <summary>
    /// One group for each code length: the first code, the exclusive end of the codes, and the position of the first symbol in
    /// <see cref="s_symbols"/>. The codes are aligned to the left of 32 bits.
    /// </summary>
    private static readonly (int Length, uint First, ulong End, int Place)[] s_groups = Groups();

    /// <summary>Decodes a string. Returns its length, or -1 if it is malformed.</summary>
    /// <param name="text">A buffer of at least 8/5 of the encoded size, because the shortest code has 5 bits.</param>
    public static int Decode(ReadOnlySpan<byte> encoded, Span<byte> text)
    {
        ulong bits = 0;
        int count = 0, next = 0, length = 0;
        while (true)
        {
            while (count <= 56 && next < encoded.Length)
            {
                bits |= (ulong)encoded[next++] << (56 - count);
                count += 8;
            }

            // Take the next 32 bits, and fill those beyond the end of the input with ones. A string is padded with up to seven
            // ones, so it has ended properly if fewer than 8 bits remain and all are ones.
            uint head = (uint)(bits >> 32) | (count < 32 ? uint.MaxValue >> count : 0);
            if (count < 8 && head == uint.MaxValue)
            {
                return length;
            }

            (int Length, uint First, ulong End, int Place) group = Find(head);
            short symbol = s_symbols[group.Place + (int)((head - group.First) >> (32 - group.Length))];
            if (group.Length > count || symbol == EndOfString)
            {
                return -1;
            }

            text[length++] = (byte)symbol;
            bits <<= group.Length;
            count -= group.Length;
        }
    }

    private static (int Length, uint First, ulong End, int Place) Find(uint head)
    {
        int index = 0;
        while (head >= s_groups[index].End)
        {
            index++;
        }

        return s_groups[index];
    }

    private static (int, uint, ulong, int)[] Groups()
    {
        var groups = new List<(int, uint, ulong, int)>();
        ulong code = 0;
        int place = 0;
        for (int length = 1; length <= MaxLength; length++)
        {
            int count = s_lengths.Count(each => each == length);
            if (count > 0)
            {
                ulong end = code + ((ulong)count << (32 - length));
                groups.Add((length, (uint)code, end, place));
                code = end;
                place += count;
            }
        }

        return [.. groups];
    }
}
