using Quorate.Backup.Restore;
using Quorate.Replication.Start.Recovery;

namespace Quorate.Backup.Tests;

public sealed class RaisedRevisionTests
{
    private const long Limit = 100_000_000_000_000;

    private static readonly DateTimeOffset s_today = new(2030, 6, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>Each source is the cluster before, which has written at the highest rate for a minute or a day.</summary>
    [Theory]
    [InlineData(0, false)]
    [InlineData(23, false)]
    [InlineData(25, true)]
    public void A_revision_from_the_clock_is_behind_it_after_a_day(int hours, bool isBehind) => Assert.Equal(isBehind,
        RaisedRevision.IsBehindClock(RaisedRevision.Above(5, s_today.AddDays(-1), s_today), s_today.AddHours(hours)));

    [Fact]
    public void A_thousand_restores_in_a_row_rise_and_keep_fourteen_digits()
    {
        (long last, DateTimeOffset now) = (5, s_today);
        for (int restore = 0; restore < 1000; restore++)
        {
            long first = RaisedRevision.Above(last, now, now);
            Assert.InRange(first, last + 2_000_000_000, Limit - 1);
            int seconds = restore % 2 == 0 ? 60 : 86_400;
            (last, now) = (first + (seconds * 100_000L), now.AddSeconds(seconds));
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(3)]
    public void A_later_restore_from_the_same_source_overtakes_the_earlier_one(int restoresBefore)
    {
        long last = Enumerable.Range(0, restoresBefore)
            .Aggregate(5L, (source, _) => RaisedRevision.Above(source, s_today, s_today));
        foreach (int minutes in (int[])[0, 1, 160, 330, 1000, 43_199, 43_200, 1_000_000])
        {
            DateTimeOffset now = s_today.AddMinutes(minutes);
            Assert.Equal(RaisedRevision.Above(last, s_today, now) + 6_000_000,
                RaisedRevision.Above(last, s_today, now.AddMinutes(1)));
        }
    }

    [Fact]
    public void A_restore_from_an_older_source_overtakes_one_from_a_newer_source() => Assert.Equal(
        RaisedRevision.Above(900_000, s_today, s_today) + 6_000_000,
        RaisedRevision.Above(5, s_today.AddYears(-1), s_today.AddMinutes(1)));

    [Fact]
    public void A_return_to_the_first_source_overtakes_a_restore_of_a_restored_cluster()
    {
        long first = RaisedRevision.Above(5, s_today, s_today.AddMinutes(1));
        long second = RaisedRevision.Above(first + 1000, s_today.AddMinutes(2), s_today.AddMinutes(3));

        Assert.Equal((first + 12_000_000, first + 18_000_000), (second, RaisedRevision.Above(5, s_today, s_today.AddMinutes(4))));
    }

    [Fact]
    public void The_term_overtakes_that_of_a_snapshot_which_was_bumped_to_the_same_count()
    {
        long bumped = RaisedRevision.Above(5, s_today.AddDays(-1), s_today);
        DateTimeOffset later = s_today.AddMinutes(1);

        Assert.Equal(RestoredTerm.OfSnapshot(stored: 2, revision: 5, bump: bumped - 5) + 6_000_000,
            RaisedTerm.Above(last: 2, RaisedRevision.Above(5, s_today.AddDays(-1), later), later));
    }

    [Fact]
    public void The_term_rises_if_a_recent_snapshot_is_restored_and_then_one_from_before_the_recovery()
    {
        long recovered = RaisedRevision.Above(5, s_today.AddDays(-1), s_today);
        long first = RaisedRevision.Above(recovered, s_today.AddMinutes(1), s_today.AddMinutes(2));
        long second = RaisedRevision.Above(5, s_today.AddDays(-1), s_today.AddMinutes(3));

        Assert.Equal(((ulong)first + 1, (ulong)second), (
            RestoredTerm.OfSnapshot(stored: (ulong)recovered + 1, recovered, bump: first - recovered),
            RestoredTerm.OfSnapshot(stored: 2, revision: 5, bump: second - 5)));
    }

    [Theory]
    [InlineData(-20_000)]
    [InlineData(1)]
    public void A_snapshot_file_with_an_impossible_date_does_not_start_a_cluster_ahead_of_the_clock(int days)
    {
        long recovered = RaisedRevision.Above(5, s_today.AddDays(-1), s_today.AddHours(-1));
        DateTimeOffset written = RaisedRevision.TimeOfFile(s_today.AddDays(days), s_today);

        Assert.Equal(RaisedRevision.Above(5, s_today.AddDays(-1), s_today), RaisedRevision.Above(recovered, written, s_today));
    }

    [Fact]
    public void The_term_of_a_second_restore_does_not_run_ahead_of_the_clock()
    {
        long first = RaisedRevision.Above(5, s_today.AddDays(-1), s_today);
        Assert.Equal((ulong)first + 6_000_000, RaisedTerm.Above((ulong)first + 1, first + 6_000_000, s_today.AddMinutes(1)));
        Assert.InRange(RaisedTerm.Above((ulong)first, revision: 5, s_today), (ulong)first + 1_000_000_000, ulong.MaxValue);
    }

    [Theory]
    [InlineData(1970)]
    [InlineData(2060)]
    public void The_time_of_the_source_stands_in_for_a_wrong_clock(int now) =>
        Assert.InRange(RaisedRevision.Above(5, s_today, s_today.AddYears(now - 2030)),
            RaisedRevision.Above(5, s_today.AddDays(-1), s_today), Limit);

    [Theory]
    [InlineData(1970, 2030)]
    [InlineData(2030, 1970)]
    [InlineData(2030, 2029)]
    [InlineData(2030, 2052)]
    [InlineData(2030, 9999)]
    [InlineData(9999, 2030)]
    public void With_a_wrong_clock_it_keeps_the_margin_and_the_limit(int written, int now)
    {
        foreach (long last in (long[])[5, RaisedRevision.Above(5, s_today, s_today)])
        {
            Assert.InRange(RaisedRevision.Above(last, s_today.AddYears(written - 2030), s_today.AddYears(now - 2030)),
                last + 2_000_000_000, Limit - 1);
        }
    }
}
