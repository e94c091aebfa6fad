using System.Globalization;

namespace Quorate.CommandLine.Tests;

/// <summary>Tests the formats in which commands accept a point in time.</summary>
public sealed class TimeTextTests
{
    [Theory]
    [InlineData("2026-12-23T10:00Z", "2026-12-23T10:00:00Z")]
    [InlineData("2026-12-23T10:00:00.123Z", "2026-12-23T10:00:00.123Z")]
    [InlineData("2026-12-23T12:00:00+02:00", "2026-12-23T10:00:00Z")]
    [InlineData("2026-12-23 10:00 UTC", "2026-12-23T10:00:00Z")]
    [InlineData("2026-12-23 11:00:00 +0100 CET", "2026-12-23T10:00:00Z")]
    [InlineData("Wed Dec 23 10:00:00 UTC 2026", "2026-12-23T10:00:00Z")]
    [InlineData("Thu Dec  3 03:00:00 PM UTC 2026", "2026-12-03T15:00:00Z")]
    [InlineData("Wed 23 Dec 2026 11:00:00 AM CET", "2026-12-23T10:00:00Z")]
    [InlineData("Wed Dec 23 13:00:00 +03 2026", "2026-12-23T10:00:00Z")]
    [InlineData("Wed, 23 Dec 2026 05:00:00 -0500", "2026-12-23T10:00:00Z")]
    [InlineData("Sun Oct 25 02:30:00 CEST 2026", "2026-10-25T00:30:00Z")]
    [InlineData("Sun Oct 25 02:30:00 CET 2026", "2026-10-25T01:30:00Z")]
    [InlineData("1798020000", "2026-12-23T10:00:00Z")]
    [InlineData("@1798020000.5", "2026-12-23T10:00:00.500Z")]
    [InlineData("2026-12-01 10:00 UTC", "2026-12-01T10:00:00Z")]
    [InlineData("2026/12/01 10:00Z", "2026-12-01T10:00:00Z")]
    [InlineData("1 Dec 2026 10:00 UTC", "2026-12-01T10:00:00Z")]
    [InlineData("12/23/2026 10:00Z", "2026-12-23T10:00:00Z")]
    [InlineData("-10m", "2026-12-24T11:50:00Z")]
    [InlineData("-1d2h", "2026-12-23T10:00:00Z")]
    public void Absolute_and_relative_times_in_command_line_flags_are_parsed_to_UTC(string text, string expected) =>
        Assert.Equal(expected, TimeText.Text(TimeText.Parse("time", text, new CentralEurope())));

    [Theory]
    [InlineData("", "must be a time")]
    [InlineData("yesterday", "must be a time")]
    [InlineData("81234", "must be a time")]
    [InlineData("1798020000000", "must be a time")]
    [InlineData("01.12.2026 10:00 UTC", "write the date as 2026-12-01 or 2026-01-12")]
    [InlineData("01.12.2026", "is ambiguous")]
    [InlineData("1/12/26 10:00Z", "is ambiguous")]
    [InlineData("10:00 01-12-2026 +01:00", "is ambiguous")]
    [InlineData("01/12 10:00Z", "must be a time")]
    [InlineData("10m", "must be a time")]
    [InlineData("2026-12-23 10:00", "has no time zone")]
    [InlineData("Wed Dec 23 10:00:00 CST 2026", "CST is not this host's zone")]
    public void An_ambiguous_or_malformed_time_in_a_flag_value_is_rejected(string text, string error) => Assert.Contains(error,
        Assert.Throws<CommandException>(() => TimeText.Parse("time", text, new CentralEurope())).Message,
        StringComparison.Ordinal);

    private sealed class CentralEurope : TimeProvider
    {
        public override TimeZoneInfo LocalTimeZone { get; } = TimeZoneInfo.CreateCustomTimeZone("test",
        TimeSpan.FromHours(1), "", "CET", "CEST",
        [
            TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(DateTime.MinValue.Date, DateTime.MaxValue.Date,
                TimeSpan.FromHours(1),
                LastSunday(month: 3, hour: 2), LastSunday(month: 10, hour: 3)),
        ]);

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.Parse("2026-12-24T12:00Z", CultureInfo.InvariantCulture);

        private static TimeZoneInfo.TransitionTime LastSunday(int month, int hour) =>
            TimeZoneInfo.TransitionTime.CreateFloatingDateRule(new DateTime(1, 1, 1, hour, 0, 0), month, 5, DayOfWeek.Sunday);
    }
}
