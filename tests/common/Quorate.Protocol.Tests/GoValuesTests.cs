using Quorate.Protocol.GoSyntax;

namespace Quorate.Protocol.Tests;

public sealed class GoValuesTests
{
    [Theory]
    [InlineData("1_0", "10")]
    [InlineData("-0x_1F", "-31")]
    [InlineData("010", "8")]
    [InlineData("0", "0")]
    [InlineData("999999999999999999999999999999999999999999", "18446744073709551616")]
    [InlineData("1__0", null)]
    [InlineData("_1", null)]
    [InlineData("1_", null)]
    [InlineData("0x", null)]
    [InlineData("08", null)]
    [InlineData("", null)]
    public void Integers_are_parsed_with_the_base_prefixes_and_underscores_of_Go(string text, string? expected) =>
        Assert.Equal(expected, GoValues.TryInteger(text, out Int128 value) ? value.ToString() : null);
}
