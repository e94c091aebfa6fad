using Quorate.Backup.Archive;
using Quorate.Backup.Capture;
using Quorate.Backup.Stores;
using Quorate.Diagnostics.Logging;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>One run of "etcdutl backup run" inside the test's process.</summary>
internal sealed class BackupInProcess : BackupReporter, IAsyncDisposable
{
    private readonly CancellationTokenSource _ended = new();
    private readonly Action<string> _log;
    private readonly IDisposable _claim;
    private readonly Task _running;
    private long _rounds;
    private long _received;
    private volatile bool _takesSnapshot;

    public BackupInProcess(StoreOptions place, BackupRunOptions options, Action<string> log)
    {
        _log = log;
        Prepare();
        Store = new FaultyStore(place.Open());
        _claim = BackupCatalog.Claim(Store);
        _running = Task.Run(() => new BackupRunner(Store, options, this).RunAsync(_ended.Token));
    }

    public FaultyStore Store { get; }

    /// <summary>How many iterations the backup's main loop has run. Each handles a change in etcd or a timer tick.</summary>
    public long Rounds => Volatile.Read(ref _rounds);

    /// <summary>
    /// Whether the backup process has received all changes up to the given revision and is not taking a snapshot. Its main loop
    /// must also have run more than <paramref name="round"/> times.
    /// </summary>
    public bool IsDone(long round, long revision) =>
        Rounds > round && Volatile.Read(ref _received) >= revision && !_takesSnapshot;

    public void CheckRunning() => Assert.False(_running.IsCompleted, $"the backup has ended by itself: {_running.Exception}");

    public override void ShowRevision(long received, long saved)
    {
        Volatile.Write(ref _received, received);
        Interlocked.Increment(ref _rounds);
    }

    public override void ShowSnapshot(string step, long done, long total) => _takesSnapshot = step.Length > 0;

    /// <summary>
    /// Stops the backup gracefully, as SIGTERM does. If writes to the backup store are failing, nothing more is saved, which
    /// simulates a kill.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Store.IsStalled)
        {
            Store.Heal();
        }

        await _ended.CancelAsync();
        try
        {
            await _running.WaitAsync(TimeSpan.FromMinutes(2));
        }
        catch (IOException) when (Store.HasFailed)
        {
            // The test made writes to the backup store fail. Unsaved changes are lost, as if the backup had been killed.
        }
        finally
        {
            _claim.Dispose();
            Store.Dispose();
            _ended.Dispose();
        }
    }

    protected override void Write(LogLevel level, string message, (string Key, object? Value)[] fields)
    {
        _takesSnapshot |= message.StartsWith("taking a", StringComparison.Ordinal);
        _log($"  backup: {message} {string.Join(' ', fields.Select(field => $"{field.Key}={field.Value}"))}");
    }
}
