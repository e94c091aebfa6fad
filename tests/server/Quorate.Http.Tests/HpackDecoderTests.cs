using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

/// <summary>Decodes the examples of RFC 7541, appendix C, and malformed header blocks.</summary>
public sealed class HpackDecoderTests
{
    private readonly HpackDecoder _decoder = new();

    [Fact]
    public void A_header_block_can_refer_to_fields_that_earlier_header_blocks_added_to_the_dynamic_table()
    {
        // These are the three Huffman-coded requests of RFC 7541, appendix C.4.
        Assert.Equal(":method: GET, :scheme: http, :path: /, :authority: www.example.com",
            Decode("828684418cf1e3c2e5f23a6ba0ab90f4ff"));
        Assert.Equal(":method: GET, :scheme: http, :path: /, :authority: www.example.com, cache-control: no-cache",
            Decode("828684be5886a8eb10649cbf"));
        Assert.Equal(":method: GET, :scheme: https, :path: /index.html, :authority: www.example.com, custom-key: custom-value",
            Decode("828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf"));
    }

    [Fact]
    public void Strings_without_Huffman_coding_are_decoded()
    {
        Assert.Equal("custom-key: custom-header", Decode("400a637573746f6d2d6b65790d637573746f6d2d686561646572"));
        Assert.Equal("password: secret", Decode("100870617373776f726406736563726574"));
        Assert.Equal("custom-key: custom-header", Decode("be"));
    }

    [Fact]
    public void Shrinking_the_dynamic_table_evicts_its_fields()
    {
        Decode("400a637573746f6d2d6b65790d637573746f6d2d686561646572");
        Decode("20"); // Sets the table size to 0.
        Assert.Throws<Http2Exception>(() => Decode("be"));
    }

    [Theory]
    [InlineData("80")] // Index 0 is invalid.
    [InlineData("c6")] // The index is beyond the table.
    [InlineData("0005616263")] // The string is truncated.
    [InlineData("ffffffffffff7f")] // The integer has too many bytes.
    [InlineData("3fe21f")] // The table size exceeds the limit.
    [InlineData("008160ff")] // The Huffman padding is longer than seven bits.
    [InlineData("0081000161")] // The Huffman padding contains zero bits.
    public void A_malformed_header_block_is_a_compression_error(string block) =>
        Assert.Equal(Http2Error.Compression, Assert.Throws<Http2Exception>(() => Decode(block)).Error);

    [Fact]
    public void Decoding_stops_adding_fields_at_the_header_list_size_limit_if_a_large_field_is_referenced_repeatedly()
    {
        // Add one large field to the table, then refer to it 100 times with one byte each.
        string large = "40" + "0161" + "7f" + "811e" + string.Concat(Enumerable.Repeat("62", 0x7f + 0x81 - 0x80 + (0x1e << 7)));
        Decode(large);
        List<HeaderField> fields = [];
        Assert.False(_decoder.Decode(Convert.FromHexString(string.Concat(Enumerable.Repeat("be", 100))), fields));
        Assert.InRange(fields.Sum(field => field.Size), 1, HpackDecoder.MaxListSize);
    }

    private string Decode(string block)
    {
        List<HeaderField> fields = [];
        _decoder.Decode(Convert.FromHexString(block), fields);
        return string.Join(", ", fields.Select(field => $"{field.Name}: {field.Value}"));
    }
}
