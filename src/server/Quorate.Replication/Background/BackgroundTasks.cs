using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Metrics;
using Quorate.Diagnostics.Supervision;
using Quorate.Replication.Background.Compaction;
using Quorate.Replication.Health;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Storage.Files;

namespace Quorate.Replication.Background;

/// <summary>
/// The member's tasks with timers of their own: automatic compaction, corruption checks, and warnings about the size of the
/// database, free disk space, the number of open files, and parts that make no progress.
/// </summary>
internal sealed class BackgroundTasks : IAsyncDisposable
{
    private static readonly TimeSpan s_spaceInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_stallInterval = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _ending = new();
    private readonly Member _member;
    private readonly List<Task> _tasks = [];
    private readonly HashSet<string> _stalled = [];
    private int _passedMarks;
    private bool _wasDiskLow;

    public BackgroundTasks(Member member, IPeerTransport transport, OperationsOptions options)
    {
        _member = member;
        TimeProvider time = member.Options.Time;
        var target = new MemberCompaction(member);
        if (options.Retention.Period > TimeSpan.Zero)
        {
            NumberFile samples = member.Options.NumberFileOf("compaction");
            Start("compaction", () =>
                new PeriodicCompaction(target, options.Retention.Period, time) { File = samples }.RunAsync(_ending.Token));
        }
        else if (options.Retention.Revisions > 0)
        {
            Start("compaction", () => new RevisionCompaction(target, options.Retention.Revisions, time).RunAsync(_ending.Token));
        }

        var checks = new CorruptionChecks(member, transport);
        if (options.CorruptionCheckInterval > TimeSpan.Zero)
        {
            Repeat("hash-check", options.CorruptionCheckInterval, checks.CheckPeriodicallyAsync, "failed to check hash KV");
        }

        Repeat("hash-check", options.CompactionHashInterval,
            stop => checks.CheckCompactionsAsync(options.CompactionHashAlarm, stop), "failed compaction hash check");
        Repeat("space-check", s_spaceInterval, _ => WatchSpace(), "failed to check the database size");
        Repeat("file-check", s_spaceInterval, _ => WatchFiles(), "failed to count open files");
        Repeat("stall-check", s_stallInterval, _ => WatchStalls(), "failed to look for stalls");
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_tasks).ConfigureAwait(false);
        _ending.Dispose();
    }

    private void Start(string name, Func<Task> loop) =>
        _tasks.Add(_member.Options.Supervisor.RunAsync(name, loop, _ending.Token));

    private void Repeat(string name, TimeSpan interval, Func<CancellationToken, Task> round, string failure) =>
        Start(name, () => RepeatAsync(interval, round, failure));

    private async Task RepeatAsync(TimeSpan interval, Func<CancellationToken, Task> round, string failure)
    {
        using var timer = new PeriodicTimer(interval, _member.Options.Time);
        while (await timer.WaitForNextTickAsync(_ending.Token).ConfigureAwait(false))
        {
            timer.Period = _member.Options.Time.Coalesce(interval);
            try
            {
                await round(_ending.Token).ConfigureAwait(false);
            }
            catch (Exception error) when (error is EtcdException or IOException or HttpRequestException)
            {
                Log(LogLevel.Warn, failure, ("error", error.Message));
            }
        }
    }

    /// <summary>
    /// Warns once when the database reaches 80 % and 90 % of its quota, and again if it does so after it has shrunk. It also
    /// warns each time that free disk space becomes low.
    /// </summary>
    private Task WatchSpace()
    {
        ReadOnlySpan<int> marks = [80, 90];
        long quota = _member.Quota, size = _member.Backend.QuotaSize;
        int passed = 0;
        foreach (int mark in marks)
        {
            passed += quota > 0 && size >= quota / 100.0 * mark ? 1 : 0;
        }

        if (passed > _passedMarks)
        {
            Log(LogLevel.Warn, "database size is close to its quota", ("percent", marks[passed - 1]), ("db-size", size),
                ("quota-size-bytes", quota));
        }

        if (_member.Options.Disk is { IsLow: true } disk && !_wasDiskLow)
        {
            Log(LogLevel.Warn, "free disk space is low; keeping a short log", ("free-bytes", disk.Free));
        }

        (_passedMarks, _wasDiskLow) = (passed, _member.Options.Disk is { IsLow: true });
        return Task.CompletedTask;
    }

    private Task WatchFiles()
    {
        const double Many = 0.8;
        double used = ProcessMetrics.OpenFiles(), limit = ProcessMetrics.FileLimit();
        if (limit > 0 && used >= limit * Many)
        {
            Log(LogLevel.Warn, "80% of file descriptors are used", ("used", used), ("limit", limit));
        }

        return Task.CompletedTask;
    }

    /// <summary>Logs the beginning and the end of each stall.</summary>
    private Task WatchStalls()
    {
        IReadOnlyList<Stall> stalls = _member.Stalls;
        foreach (Stall stall in stalls.Where(stall => _stalled.Add(stall.Task)))
        {
            Log(LogLevel.Error, _member.Options.Disk?.Wait.Reason ?? "a part of the member makes no progress",
                ("part", stall.Part), ("task", stall.Task), ("took", stall.Duration));
        }

        foreach (string task in _stalled.Where(task => stalls.All(stall => stall.Task != task)).ToArray())
        {
            _stalled.Remove(task);
            Log(LogLevel.Info, "the part of the member makes progress again", ("task", task));
        }

        return Task.CompletedTask;
    }

    private void Log(LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        _member.Options.Log?.Invoke(level, message, fields);
}
