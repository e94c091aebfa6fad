using System.Numerics;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Files;

/// <summary>The optimized checksum routines agree with the byte-by-byte definitions.</summary>
public sealed class Crc32CTests
{
    [Fact]
    public void A_checksum_can_be_computed_in_two_parts_split_at_any_byte()
    {
        ReadOnlySpan<byte> text = "123456789"u8;
        for (int split = 0; split <= text.Length; split++)
        {
            // The standard check value of CRC-32C for this input.
            Assert.Equal(0xe3069283, Crc32C.Update(Crc32C.Update(0, text[..split]), text[split..]));
        }
    }

    [Theory]
    [InlineData(4088)]
    [InlineData(32)]
    [InlineData(8)]
    public void The_checksum_of_a_database_page_interleaves_four_CRCs_over_8_byte_words(int length)
    {
        byte[] page = new byte[length];
        new Random(length).NextBytes(page);
        uint[] lanes = [1, 2, 3, 4];
        for (int index = 0; index < length; index++)
        {
            int lane = index < length / 32 * 32 ? index / 8 % 4 : 0;
            lanes[lane] = BitOperations.Crc32C(lanes[lane], page[index]);
        }

        Assert.Equal(lanes.Aggregate(BitOperations.Crc32C), Crc32C.Interleaved.Empty.Add(page).Value);
    }
}
