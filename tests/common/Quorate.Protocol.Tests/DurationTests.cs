using Quorate.Protocol.GoSyntax;

namespace Quorate.Protocol.Tests;

public sealed class DurationTests
{
    [Theory]
    [InlineData("0", 0)]
    [InlineData("100ms", 100)]
    [InlineData("1.5s", 1500)]
    [InlineData("1m30s", 90_000)]
    [InlineData("2h", 7_200_000)]
    [InlineData("7d", 604_800_000)]
    [InlineData("1d12h", 129_600_000)]
    [InlineData("1.000s", 1000)]
    [InlineData("-5s", -5000)]
    [InlineData("+5s", 5000)]
    [InlineData("2000\u00b5s", 2)]
    [InlineData("2000\u03bcs", 2)]
    [InlineData("2562047h", 9_223_369_200_000)]
    public void A_duration_in_Go_syntax_is_parsed(string text, long milliseconds)
    {
        Assert.True(Durations.TryParse(text, out TimeSpan value));
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), value);
    }

    [Theory]
    [InlineData("")]
    [InlineData("5")]
    [InlineData("s")]
    [InlineData("5 s")]
    [InlineData("5x")]
    [InlineData("1..5s")]
    [InlineData("--5s")]
    [InlineData("+-5s")]
    [InlineData("--0")]
    [InlineData("2562048h")]
    [InlineData("2562047h1h")]
    [InlineData("-99999999999999h")]
    public void A_malformed_or_overflowing_duration_is_rejected(string text) => Assert.False(Durations.TryParse(text, out _));
}
