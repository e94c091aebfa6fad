using Quorate.Auth.Tokens;

namespace Quorate.Auth.Tests;

public sealed class SimpleTokensTests
{
    [Theory]
    [InlineData(3600, 299, true)]
    [InlineData(-3600, 301, false)]
    public void A_token_expires_by_elapsed_time_whatever_the_wall_clock_does(int step, int elapsed, bool isValid)
    {
        var clock = new Clocks();
        var tokens = new SimpleTokens(clock, TimeSpan.FromSeconds(300));
        string token = tokens.Assign("user", tokens.NewPrefix(), 1, 1);
        (clock.Wall, clock.Monotonic) = (step, elapsed);
        Assert.Equal(isValid, tokens.Resolve(token, 1) is not null);
    }

    [Fact]
    public void Expired_tokens_are_swept_by_time_and_not_by_each_login()
    {
        var clock = new Clocks();
        var tokens = new SimpleTokens(clock, TimeSpan.FromSeconds(300));
        foreach ((int second, int count) in new[] { (0, 1), (299, 2), (301, 3), (400, 3) })
        {
            clock.Monotonic = second;
            tokens.Assign("user", tokens.NewPrefix(), 1, 1);
            Assert.Equal(count, tokens.Count);
        }
    }

    /// <summary>Both count seconds.</summary>
    private sealed class Clocks : TimeProvider
    {
        public long Wall { get; set; }

        public long Monotonic { get; set; }

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Monotonic;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeSeconds(Wall);
    }
}
