using Microsoft.Extensions.Time.Testing;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol;
using Quorate.Replication.Background.Compaction;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Upkeep;

/// <summary>Tests automatic compaction with a fake clock (spec 03 §5.1).</summary>
public sealed class CompactionTests
{
    [Theory]
    [InlineData("periodic", "0", 0, 0)]
    [InlineData("periodic", "", 0, 0)]
    [InlineData("periodic", "2", 7200, 0)]
    [InlineData("periodic", "1h30m", 5400, 0)]
    [InlineData("revision", "1000", 0, 1000)]
    [InlineData("revision", "1s", 0, 1_000_000_000)]
    public void The_auto_compaction_retention_is_parsed_according_to_the_compaction_mode(
        string mode, string text, int seconds, long revisions) =>
        Assert.Equal(new CompactionRetention(TimeSpan.FromSeconds(seconds), revisions), CompactionRetention.Parse(mode, text));

    [Theory]
    [InlineData("soon")]
    [InlineData("99999999999999")]
    [InlineData("99999999999999h")]
    public void A_malformed_or_overflowing_auto_compaction_retention_is_rejected(string text) =>
        Assert.StartsWith("error parsing CompactionRetention: ",
            Assert.Throws<FormatException>(() => CompactionRetention.Parse("periodic", text)).Message);

    [Fact]
    public async Task Periodic_compaction_keeps_the_revisions_of_the_retention_period()
    {
        var target = new Target();
        var time = new FakeTimeProvider();
        await TickAsync(new PeriodicCompaction(target, TimeSpan.FromSeconds(5), time), time, target, seconds: 20);
        Assert.Equal([(5.0, 1L), (10.0, 11L), (15.0, 21L), (20.0, 31L)], target.Compactions);
    }

    /// <summary>The first compaction runs after one day.</summary>
    [Fact]
    public async Task Periodic_compaction_runs_hourly_if_the_retention_is_one_day()
    {
        var target = new Target();
        var time = new FakeTimeProvider();
        var compaction = new PeriodicCompaction(target, TimeSpan.FromHours(24), time);
        Assert.Equal(TimeSpan.FromMinutes(6), compaction.Interval);
        await TickAsync(compaction, time, target, seconds: 27 * 3600);
        Assert.Equal([24.0, 25, 26, 27], target.Compactions.Select(compaction => compaction.At / 3600));
        Assert.Equal([1L, 11, 21, 31], target.Compactions.Select(compaction => compaction.Revision));
    }

    /// <summary>A follower periodically records the current revision, so that it can compact once it becomes leader.</summary>
    [Fact]
    public async Task A_follower_starts_periodic_compaction_only_after_it_becomes_leader()
    {
        var target = new Target { IsPaused = true };
        var time = new FakeTimeProvider();
        var compaction = new PeriodicCompaction(target, TimeSpan.FromSeconds(5), time);
        await TickAsync(compaction, time, target, seconds: 12);
        Assert.Empty(target.Compactions);
        target.IsPaused = false;
        await TickAsync(compaction, time, target, seconds: 0.5);
        Assert.Equal([(12.5, 16L)], target.Compactions);
    }

    [Fact]
    public async Task A_failed_compaction_is_retried_unless_the_revision_was_already_compacted()
    {
        var target = new Target { Failure = EtcdErrors.TimedOut };
        var time = new FakeTimeProvider();
        var compaction = new PeriodicCompaction(target, TimeSpan.FromSeconds(5), time);
        await TickAsync(compaction, time, target, seconds: 5.5);
        Assert.Equal([5.0, 5.5], target.Compactions.Select(compaction => compaction.At));
        target.Failure = EtcdErrors.Compacted;
        await TickAsync(compaction, time, target, seconds: 2);
        Assert.Equal([5.0, 5.5, 6], target.Compactions.Select(compaction => compaction.At));
        Assert.Equal(["starting auto periodic compaction", "failed auto periodic compaction"], target.Lines.Take(2));
        Assert.Equal("completed auto periodic compaction", target.Lines[^1]);
    }

    [Fact]
    public async Task Auto_compaction_in_revision_mode_keeps_the_configured_number_of_revisions()
    {
        var target = new Target { Revision = 100 };
        var time = new FakeTimeProvider();
        var compaction = new RevisionCompaction(target, 60, time);
        await compaction.TickAsync(CancellationToken.None);
        await compaction.TickAsync(CancellationToken.None);
        target.Revision = 150;
        await compaction.TickAsync(CancellationToken.None);
        target.IsPaused = true;
        target.Revision = 200;
        await compaction.TickAsync(CancellationToken.None);
        Assert.Equal([40L, 90L], target.Compactions.Select(compaction => compaction.Revision));
        Assert.Equal(TimeSpan.FromMinutes(5), RevisionCompaction.Interval);
    }

    /// <summary>One revision is written each minute. A clock that jumps a year ahead costs less than one interval.</summary>
    [Theory]
    [InlineData(0, 60)]
    [InlineData(365, 59)]
    public async Task Periodic_compaction_runs_although_the_member_restarts_every_four_minutes(int jumpDays, int minute)
    {
        var target = new Target();
        var time = new FakeTimeProvider();
        var file = new NumberFile(new SimulatedDisk(1).Mount(), "/samples", error => throw error);
        await Task.Run(() =>
        {
            for (int start = 0; start < 15; start++)
            {
                time.Advance(TimeSpan.FromDays(start == 1 ? jumpDays : 0));
                using var stopped = new CancellationTokenSource();
                _ = new PeriodicCompaction(target, TimeSpan.FromHours(1), time) { File = file }.RunAsync(stopped.Token);
                for (int passed = 0; passed < 4; passed++)
                {
                    target.Now = target.Revision++;
                    time.Advance(TimeSpan.FromMinutes(1));
                }

                stopped.Cancel();
            }
        }, TestContext.Current.CancellationToken);

        Assert.Equal([((double)minute, 1L)], target.Compactions);
    }

    [Fact]
    public void Periodic_compaction_drops_stored_samples_if_any_is_ahead_of_the_store()
    {
        var time = new FakeTimeProvider();
        var file = new NumberFile(new SimulatedDisk(1).Mount(), "/samples", error => throw error);
        var compaction = new PeriodicCompaction(new Target { Revision = 5 }, TimeSpan.FromHours(1), time) { File = file };
        file.Write([compaction.Interval.Ticks, time.GetUtcNow().Ticks, 3, 900]);

        _ = compaction.RunAsync(new CancellationToken(canceled: true));

        Assert.Equal([5], file.Read()[2..]);
    }

    /// <summary>Advances the clock one interval at a time, and adds one revision in each interval.</summary>
    private static async Task TickAsync(PeriodicCompaction compaction, FakeTimeProvider time, Target target, double seconds)
    {
        if (!target.HasBegun)
        {
            target.HasBegun = true;
            using var stopped = new CancellationTokenSource();
            Task first = compaction.RunAsync(stopped.Token);
            await stopped.CancelAsync();
            await first.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        for (double passed = 0; passed < seconds - 0.001; passed += compaction.Interval.TotalSeconds)
        {
            time.Advance(compaction.Interval);
            target.Now += compaction.Interval.TotalSeconds;
            target.Revision++;
            await compaction.TickAsync(CancellationToken.None);
        }
    }

    private sealed class Target : ICompactionTarget
    {
        public long Revision { get; set; } = 1;

        public bool IsPaused { get; set; }

        public bool HasBegun { get; set; }

        public double Now { get; set; }

        public EtcdException? Failure { get; set; }

        public List<(double At, long Revision)> Compactions { get; } = [];

        public List<string> Lines { get; } = [];

        public Task CompactAsync(long revision, CancellationToken cancellation)
        {
            Compactions.Add((Math.Round(Now, 3), revision));
            return Failure is null ? Task.CompletedTask : Task.FromException(Failure);
        }

        public void Log(LogLevel level, string message, params (string Key, object? Value)[] fields) => Lines.Add(message);
    }
}
