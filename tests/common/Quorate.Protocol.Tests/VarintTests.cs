using Google.Protobuf;
using Quorate.Protocol.Wire;

namespace Quorate.Protocol.Tests;

public sealed class VarintTests
{
    [Fact]
    public void Varints_of_every_length_have_the_same_encoding_as_in_the_protobuf_library()
    {
        foreach (ulong value in Enumerable.Range(0, 64).SelectMany(bit => new[] { 1UL << bit, (1UL << bit) - 1 }))
        {
            var expected = new byte[CodedOutputStream.ComputeUInt64Size(value)];
            new CodedOutputStream(expected).WriteUInt64(value);
            var bytes = new byte[Varint.SizeOf(value)];
            int position = 0;

            Assert.Equal(bytes.Length, Varint.Write(bytes, value));
            Assert.Equal(expected, bytes);
            Assert.True(Varint.TryRead(bytes, ref position, out ulong read));
            Assert.Equal((value, bytes.Length), (read, position));
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("80")]
    [InlineData("8080808080808080808000")]
    public void A_truncated_or_overlong_varint_is_rejected(string hex)
    {
        int position = 0;
        Assert.False(Varint.TryRead(Convert.FromHexString(hex), ref position, out _));
    }
}
