using Microsoft.Extensions.Time.Testing;
using Quorate.Auth.Tokens;

namespace Quorate.Auth.Tests;

public sealed class SimpleTokensTests
{
    [Fact]
    public void An_open_stream_keeps_its_token_valid_but_revives_none_that_has_expired_or_was_revoked()
    {
        var time = new FakeTimeProvider();
        var tokens = new SimpleTokens(time, TimeSpan.FromMinutes(5));
        string LogIn(string user) => tokens.Assign(user, tokens.NewPrefix(), 1, 1);
        string held = LogIn("a"), late = LogIn("a"), revoked = LogIn("b");
        tokens.CountStream(held, 1);
        tokens.CountStream(revoked, 1);

        time.Advance(TimeSpan.FromHours(1));
        tokens.CountStream(late, 1);
        tokens.Forget("b");
        LogIn("a"); // This sweeps the expired tokens.

        Assert.Equal(["a", null, null], new[] { held, late, revoked }.Select(token => tokens.Resolve(token, 1)?.User));
        tokens.CountStream(held, -1);
        time.Advance(TimeSpan.FromMinutes(6));
        Assert.Null(tokens.Resolve(held, 1));
    }

    [Fact]
    public void A_client_that_logs_in_for_each_call_displaces_only_its_own_old_tokens()
    {
        var tokens = new SimpleTokens(TimeProvider.System, TimeSpan.FromDays(1), () => 100 * SimpleTokens.TokenSize);
        string LogIn(string user) => tokens.Assign(user, tokens.NewPrefix(), 1, 1);
        string idle = LogIn("other"), inUse = LogIn("shared"), first = LogIn("shared");

        for (int login = 0; login < 1000; login++)
        {
            Assert.NotNull(tokens.Resolve(LogIn("shared"), 1));
            Assert.True(login % 40 != 0 || tokens.Resolve(inUse, 1) is not null);
        }

        string late = LogIn("other");
        Assert.Equal(100, tokens.Count);
        Assert.Equal(["other", "other", null], new[] { idle, late, first }.Select(token => tokens.Resolve(token, 1)?.User));
    }

    [Fact]
    public void Tokens_follow_a_falling_limit_without_a_login_at_the_cost_of_those_who_have_most()
    {
        int limit = 1000;
        var tokens = new SimpleTokens(TimeProvider.System, TimeSpan.FromDays(1), () => limit * SimpleTokens.TokenSize);
        string[] all = [.. ("a" + new string('b', 300) + new string('c', 600))
            .Select(user => tokens.Assign($"{user}", tokens.NewPrefix(), 1, 1))];

        limit = 4;
        tokens.Trim();

        Assert.Equal("abbcc", string.Concat(all.Select(token => tokens.Resolve(token, 1)?.User)));
    }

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

    [Fact]
    public void New_logins_do_not_displace_the_token_of_an_open_stream()
    {
        var tokens = new SimpleTokens(TimeProvider.System, TimeSpan.FromDays(1), () => 10 * SimpleTokens.TokenSize);
        string held = tokens.Assign("user", tokens.NewPrefix(), 1, 1);
        tokens.CountStream(held, 1);

        for (int login = 0; login < 100; login++)
        {
            tokens.Assign("user", tokens.NewPrefix(), 1, 1);
        }

        Assert.Equal(("user", 10), (tokens.Resolve(held, 1)?.User, tokens.Count));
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
