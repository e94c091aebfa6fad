using Quorate.Backup.Archive;
using Quorate.Backup.Capture;
using Quorate.Backup.Restore;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Tests restoring by time, and the age of a backup, when the backup stalls or its clock is changed.</summary>
public sealed class TimeTests
{
    private static readonly TimeSpan s_day = TimeSpan.FromDays(1);

    /// <summary>
    /// Also restores to a time at which the backup storage was hanging. That restore must warn that later revisions exist and can
    /// be restored with --revision.
    /// </summary>
    [Fact]
    public async Task The_metric_for_the_latest_restorable_time_does_not_advance_while_the_backup_storage_hangs()
    {
        await using var member = await BackedUpMember.StartAsync();

        // With a full queue, the backup receives the put only after the storage has resumed.
        await member.StartBackupAsync(queueBytes: 1);
        using var resumed = new ManualResetEventSlim();
        var stalled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        member.Store.Before = (operation, _) =>
        {
            if (operation == "complete" && stalled.TrySetResult())
            {
                resumed.Wait();
            }
        };
        await stalled.Task;
        await member.Client.PutAsync("a", "1");
        DateTimeOffset meanwhile = member.Clock.GetUtcNow().AddMinutes(1);
        member.Clock.Pass(TimeSpan.FromHours(1));
        double saved = member.Report.SavedAt.Value;
        string faults = member.Verify(TimeSpan.FromMinutes(10)).Faults;
        resumed.Set();
        Assert.InRange(saved, 1, meanwhile.ToUnixTimeSeconds());
        Assert.Contains("minutes ago, and --max-age is 10 minutes", faults, StringComparison.Ordinal);

        DateTimeOffset after = await member.SettleAsync();
        BackedUpMember.Restored restored = member.Restore(new() { Time = meanwhile });
        Assert.Equal(1, restored.Revision);
        Assert.Contains("from 2 on, can be restored with --revision", restored.Notes, StringComparison.Ordinal);
        Assert.Equal((2, ""), member.Restore(new() { Time = after }) is var later ? (later.Revision, later.Notes) : default);
        Assert.Empty(member.Verify(TimeSpan.FromMinutes(10)).Faults);
    }

    [Fact]
    public void A_lagging_backup_covers_a_point_in_time_only_after_receiving_all_earlier_revisions()
    {
        var backlog = new LagTracker(At(0), first: 1, TimeSpan.FromSeconds(1));
        backlog.Check(At(1), revision: 1, received: 1);
        backlog.Check(At(2), revision: 50, received: 1);
        Assert.Equal(0, backlog.NotBefore(2, At(2)));
        backlog.Check(At(3), revision: 90, received: 1);
        backlog.Receive(49);
        Assert.Equal((At(1), At(1).Wall), (backlog.Complete, backlog.NotBefore(50, At(9))));
        backlog.Receive(60);
        Assert.Equal(At(2), backlog.Complete);

        static BackupTime At(int seconds) => new(1_000_000 + (1000 * seconds), 1000 * seconds);
    }

    [Fact]
    public void Each_silent_member_gets_twice_the_time_of_the_last_until_a_whole_revision_arrives()
    {
        var timeout = new SilenceTimeout();
        int SecondsWaited() => Enumerable.Range(1, 9999).TakeWhile(at => !timeout.TryExpire(TimeSpan.FromSeconds(at))).Count();

        timeout.Receive(7);
        Assert.Equal([30, 60, 120, 240, 480, 960, 960], Enumerable.Range(0, 7).Select(_ => SecondsWaited()).ToList());
        timeout.Receive(7);
        Assert.Equal(960, SecondsWaited());
        timeout.Receive(8);
        Assert.Equal(30, SecondsWaited());
    }

    [Fact]
    public async Task A_restore_accepts_only_points_in_time_that_the_backup_covers()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        await member.Client.PutAsync("a", "1");
        await member.SettleAsync();
        await member.StopBackupAsync();
        BackupSeries history = member.Catalog.Histories[0];
        long from = history.ReadInfo(history.Bases[0])!.Time, to = history.ReadEnd().Position.CompleteUntil;
        Assert.Equal(("", "a=1"), (member.KeysAt(At(from)), member.KeysAt(At(to))));
        Assert.Contains("has no data for", member.Refusal(At(from - 600_000)), StringComparison.Ordinal);
        Assert.Contains("has all changes only until", member.Refusal(At(to + 1)), StringComparison.Ordinal);

        static RequestedRestorePoint At(long time) => new() { Time = DateTimeOffset.FromUnixTimeMilliseconds(time) };
    }

    [Fact]
    public async Task A_restore_rejects_a_time_before_the_oldest_kept_snapshot_even_if_the_clock_was_set_back()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        string first = $"history-0001/{member.Catalog.Histories[0].Bases[0].Name}";
        DateTimeOffset empty = await member.SettleAsync();
        await member.SettleAsync();
        await member.Client.PutAsync("a", "1");
        await member.SettleAsync();
        member.Clock.Jump(-10 * s_day);
        await member.UntilAsync(() => member.Catalog.Histories[0].Bases.Count > 1);
        await member.StopBackupAsync();
        using (member.Store.Claim())
        {
            member.Store.Delete(first);
        }

        Assert.Contains("can be restored from revision 2 on", member.Refusal(new() { Time = empty }), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_restore_accepts_a_time_at_which_the_backup_process_was_down_even_if_the_clock_was_later_set_back()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.Client.PutAsync("a", "1");
        DateTimeOffset between = (await member.StartBackupAsync()).AddHours(6);
        await member.StopBackupAsync();
        member.Clock.Pass(TimeSpan.FromHours(12));
        await member.StartBackupAsync();
        await member.StopBackupAsync();
        await member.ReplaceClusterAsync();
        member.Clock.Jump(-10 * s_day);
        await member.StartBackupAsync();

        Assert.Equal("a=1", member.KeysAt(new() { Time = between }));
    }

    [Fact]
    public async Task A_restore_is_rejected_if_a_clock_change_repeated_or_skipped_the_requested_time()
    {
        await using var member = await BackedUpMember.StartAsync();
        await member.StartBackupAsync();
        DateTimeOffset twice = await PutAndWaitAsync("1", TimeSpan.FromHours(1));
        member.Clock.Jump(TimeSpan.FromHours(-1));
        await member.SettleAsync();
        DateTimeOffset once = await PutAndWaitAsync("2", TimeSpan.FromHours(4));
        member.Clock.Jump(10 * s_day);
        await member.SettleAsync();
        DateTimeOffset never = await PutAndWaitAsync("3", TimeSpan.FromHours(1)) - (10 * s_day);
        member.Clock.Jump(-10 * s_day);
        await member.SettleAsync();

        Assert.Matches("--revision 2\n.*--revision 3", member.Refusal(new() { Time = twice }));
        Assert.Equal("a=2", member.KeysAt(new() { Time = once }));
        Assert.Contains("the clock of its host was wrong", member.Refusal(new() { Time = never }), StringComparison.Ordinal);

        // Puts a value, lets the given time pass, and returns the middle of that period.
        async Task<DateTimeOffset> PutAndWaitAsync(string value, TimeSpan time)
        {
            await member.Client.PutAsync("a", value);
            DateTimeOffset start = await member.SettleAsync();
            member.Clock.Pass(time);
            await member.SettleAsync();
            return start + (time / 2);
        }
    }
}
