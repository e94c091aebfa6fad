using Quorate.Protocol.GoSyntax;

namespace Quorate.Protocol.Tests;

public sealed class SizeTests
{
    [Theory]
    [InlineData("0", 0L)]
    [InlineData("4096", 4096L)]
    [InlineData("10B", 10L)]
    [InlineData("500kB", 500_000L)]
    [InlineData("1.5 GB", 1_500_000_000L)]
    [InlineData("64MiB", 64L << 20)]
    [InlineData("2gi", 2L << 30)]
    [InlineData("1T", 1_000_000_000_000L)]
    [InlineData("1.0", 1L)]
    [InlineData("0.125GiB", 128L << 20)]
    [InlineData("1.000", null)]
    [InlineData("12.500MB", null)]
    [InlineData("1.000.000", null)]
    [InlineData("", null)]
    [InlineData("MB", null)]
    [InlineData("-1", null)]
    [InlineData("1.5", null)]
    [InlineData("1,5GB", null)]
    [InlineData("1iB", null)]
    [InlineData("5 apples", null)]
    [InlineData("9223372036854775808", null)]
    [InlineData("9999999999999999999999999999TiB", null)]
    public void Byte_sizes_on_the_command_line_accept_decimal_and_binary_units(string text, long? bytes) =>
        Assert.Equal(bytes, SizeParser.Parse(text));
}
