using System.Text;
using Quorate.Replication.Context;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class ClockDriftCheckTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 23, 10, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("""{"OK":true,"Now":"2026-12-23T10:00:03.500000001Z"}""", 4.0)]
    [InlineData("""{"OK":true,"Now":"2026-12-23T12:59:59+03:00"}""", -0.5)]
    [InlineData("""{"OK":true}""", null)]
    [InlineData("""{"OK":true,"Now":"yesterday"}""", null)]
    [InlineData("[]", null)]
    [InlineData("404 page not found", null)]
    public void The_clock_difference_to_a_peer_is_corrected_by_half_the_round_trip_time(string answer, double? seconds)
    {
        TimeSpan? difference = ClockDriftCheck.Difference(Encoding.UTF8.GetBytes(answer), s_now, TimeSpan.FromSeconds(1));
        Assert.Equal(seconds, difference is { } found ? Math.Round(found.TotalSeconds, 3) : null);
    }

    [Theory]
    [InlineData("2026-12-23T10:00:00.9Z", 0)]
    [InlineData("2026-12-23T10:00:01.1Z", 1)]
    [InlineData("2026-12-23T09:59:58.9Z", 1)]
    public void A_member_logs_high_clock_drift_if_the_clock_of_a_peer_is_off_by_more_than_one_second(string time, int lines)
    {
        List<string> messages = [];
        var log = new MemberLogger((_, message, _) => messages.Add(message));
        ClockDriftCheck.Check(5, Encoding.UTF8.GetBytes($$"""{"OK":true,"Now":"{{time}}"}"""), s_now, TimeSpan.Zero, log);
        Assert.Equal(Enumerable.Repeat("prober found high clock drift", lines), messages);
    }
}
