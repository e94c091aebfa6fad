using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

/// <summary>The examples of RFC 7541, appendix C, and what is none.</summary>
public sealed class HpackDecoderTests
{
    private readonly HpackDecoder _decoder = new();

    [Fact]
    public void Requests_of_a_connection_share_a_table()
    {
        // C.4: the same three requests, with Huffman coding.
        Assert.Equal(":method: GET, :scheme: http, :path: /, :authority: www.example.com",
            Decode("828684418cf1e3c2e5f23a6ba0ab90f4ff"));
        Assert.Equal(":method: GET, :scheme: http, :path: /, :authority: www.example.com, cache-control: no-cache",
            Decode("828684be5886a8eb10649cbf"));
        Assert.Equal(":method: GET, :scheme: https, :path: /index.html, :authority: www.example.com, custom-key: custom-value",
            Decode("828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf"));
    }

    [Fact]
    public void Strings_may_be_plain()
    {
        Assert.Equal("custom-key: custom-header", Decode("400a637573746f6d2d6b65790d637573746f6d2d686561646572"));
        Assert.Equal("password: secret", Decode("100870617373776f726406736563726574"));
        Assert.Equal("custom-key: custom-header", Decode("be"));
    }

    [Fact]
    public void What_has_no_room_in_the_table_is_gone()
    {
        Decode("400a637573746f6d2d6b65790d637573746f6d2d686561646572");
        Decode("20"); // a table of no bytes
        Assert.Throws<Http2Exception>(() => Decode("be"));
    }

    [Theory]
    [InlineData("80")] // no field 0
    [InlineData("c6")] // beyond the table
    [InlineData("0005616263")] // a string that is cut off
    [InlineData("ffffffffffff7f")] // a number without end
    [InlineData("3fe21f")] // a table larger than allowed
    [InlineData("008160ff")] // padding of more than seven bits
    [InlineData("0081000161")] // padding that is not ones
    public void What_is_no_header_block_is_told(string block) =>
        Assert.Equal(Http2Error.Compression, Assert.Throws<Http2Exception>(() => Decode(block)).Error);

    [Fact]
    public void A_small_block_does_not_become_a_large_list()
    {
        // One large field in the table, and a byte for each time that it is meant.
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
