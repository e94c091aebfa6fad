using System.Collections.Concurrent;
using System.Diagnostics;
using Quorate.Backup.Archive;
using Quorate.Backup.Capture;
using Quorate.Backup.Offline;
using Quorate.Backup.Recovery;
using Quorate.Backup.Stores;
using Quorate.Backup.Verification;
using Quorate.Replication.Start.Recovery;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Makes random changes to a cluster, injects faults into the cluster and its backup, and checks restores along the way. The seed
/// determines the steps but not the backup's progress between steps, so every check must hold at any speed.
/// </summary>
internal sealed class RandomBackupRun : IAsyncDisposable
{
    private const int Tick = 1000;
    private const int Keep = 60 * Tick;
    private const int Day = 86_400 * Tick;

    private readonly ConcurrentQueue<string> _log = [];
    private readonly HostClock _clock = new();
    private readonly Random _random;
    private readonly string _folder;
    private readonly StoreOptions _place;
    private readonly IBackupStore _store;
    private readonly Timeline _timeline;
    private readonly ModelledCluster _cluster;
    private readonly Restorer _restorer;
    private BackupInProcess? _backup;
    private Restorer.Restored? _lastRestore;

    /// <param name="folder">The folder for temporary files.</param>
    public RandomBackupRun(int seed, string folder, StoreOptions place)
    {
        _random = new Random(seed);
        _folder = Directory.CreateDirectory(folder).FullName;
        File.WriteAllText($"{_folder}/key", new string('k', 32));
        _place = place with { Compresses = _random.Next(3) > 0, KeyFile = _random.Next(2) == 0 ? $"{_folder}/key" : null };
        _store = _place.Open();
        _timeline = new Timeline(_clock);
        _cluster = new ModelledCluster(new Random(_random.Next()), _timeline, Note);
        _restorer = new Restorer(_store, _folder, _cluster.PeerUrl);
        Judge = new RestoreJudge(_restorer, _timeline, _clock, Keep, Note);
    }

    public RestoreJudge Judge { get; }

    public IEnumerable<string> Log => _log;

    private string NextDirectory => $"{_folder}/cluster-{_timeline.Moments.Count}";

    public async Task RunAsync(int length)
    {
        (int Weight, Func<Task> Run)[] usual =
        [
            (25, _cluster.PutAsync), (5, _cluster.DeleteAsync), (8, _cluster.ChangeLeasesAsync),
            (8, _cluster.ChangeAccountsAsync), (8, () => Do(() => RestoreAnyMoment())), (6, CatchUpAsync), (4, () => Do(Heal)),
            (6, () => _cluster.CompactAsync(kept: _random.Next(1, 6))),
        ];
        (int Weight, Func<Task> Run)[] faults =
        [
            (2, () => _cluster.CompactAsync(kept: 0)),
            (2, RestoreClusterAsync), (1, WipeAsync), (2, () => Do(SetClock)), (2, () => Do(Pause)),
            (2, () => Do(Stall)), (2, () => Do(FailStore)), (2, StopBackupAsync), (3, KillBackupAsync), (1, AcceptAsync),
        ];

        // Each run omits some kinds of faults, because one kind could hide the effects of another.
        Func<Task>[] steps = [.. usual.Concat(faults.Where(_ => _random.Next(4) > 0))
            .SelectMany(step => Enumerable.Repeat(step.Run, step.Weight))];
        await WipeAsync();
        Heal();
        Func<Task>[] chosen = _random.GetItems(steps, length);
        chosen[_random.Next(length)] = RecoverTwiceAsync;
        foreach (Func<Task> step in chosen)
        {
            await step();
            await PassAsync(_random.Next(3) * Tick / 2);
        }

        await CatchUpAsync();
        await StopBackupAsync();
        foreach (Timeline.Moment moment in _timeline.Moments.Where(Judge.IsCovered).TakeLast(length / 8))
        {
            Judge.CheckRevision(moment);
            Judge.CheckTime(moment, _random.NextDouble());
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopBackupAsync();
        await _cluster.DisposeAsync();
        _store.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    private static Task Do(Action step)
    {
        step();
        return Task.CompletedTask;
    }

    private static bool IsUnexpectedSeries(string fault) => fault.Contains("was not expected", StringComparison.Ordinal);

    private void Note(string line) => _log.Enqueue($"{HostClock.Text(_clock.Now)}: {line}");

    /// <summary>
    /// Advances the fake clock. Before and after doing so, waits briefly for the backup to save the cluster's latest changes. It
    /// is not an error if the backup stays behind.
    /// </summary>
    private async Task PassAsync(long milliseconds)
    {
        await LetBackupWorkAsync(afterRound: -1);
        long round = _backup?.Rounds ?? 0;
        _clock.Advance(milliseconds);
        await LetBackupWorkAsync(milliseconds >= Tick ? round : -1);
    }

    private async Task LetBackupWorkAsync(long afterRound)
    {
        for (int polls = 0; polls < 100 && _backup is { Store.IsStalled: false } backup; polls++)
        {
            backup.CheckRunning();
            if (_clock.HasTimer && (backup.IsConnected.Value == 0 || backup.IsDone(afterRound, _timeline.Last.State.Revision)))
            {
                return;
            }

            await Task.Delay(1);
        }
    }

    /// <summary>
    /// Ends all faults, waits until the backup reports the current state as saved, and checks that this state can be restored.
    /// </summary>
    private async Task CatchUpAsync()
    {
        Heal();
        Note("catch up");
        long started = Stopwatch.GetTimestamp(), since = _clock.Now + _clock.Offset, segments = _backup!.Segments.Value;
        string? history = null;
        while (history is null)
        {
            Assert.True(Stopwatch.GetElapsedTime(started) < TimeSpan.FromMinutes(3), "the backup does not catch up");
            await PassAsync(Tick);
            await Task.Delay(1);
            long saved = (long)Math.Round(_backup.SavedAt.Value * 1000);
            if (saved > since + (2 * Tick) && saved <= _clock.Now + _clock.Offset && _backup.Segments.Value > segments + 1)
            {
                segments = _backup.Segments.Value - 1;
                history = BackupCatalog.Load(_store).Restorable[^1].Name;
                history = Judge.HasPresent(history) ? history : null;
            }
        }

        Judge.CheckLatest(_timeline.Promises is [.., var before] && before.Moment.State.Revision > _timeline.Last.State.Revision);
        _timeline.AddPromise(history);
        Judge.CheckRetention();
        Assert.All(Verify(), fault => Assert.True(IsUnexpectedSeries(fault) && _timeline.Last.Cluster > 1, fault));
    }

    private IReadOnlyList<string> Verify() =>
        BackupCheck.Run(BackupCatalog.Load(_store), maxAge: null, _clock, _ => { }, (_, _, _) => { }).Faults;

    /// <summary>
    /// Restores the backup to a random point in time. The time is usually recent, because older backup files may have been
    /// deleted.
    /// </summary>
    private Restorer.Restored? RestoreAnyMoment()
    {
        if (_lastRestore is { } first)
        {
            Judge.CheckToken(first);
        }

        (double age, double fraction, bool isByTime) = (_random.NextDouble(), _random.NextDouble(), _random.Next(3) > 0);
        bool keepsRevision = _random.Next(2) == 0;
        int reach = _random.Next(5) == 0 ? _timeline.Moments.Count : Math.Min(_timeline.Moments.Count, 30);
        Timeline.Moment moment = _timeline.Moments[^(1 + (int)(age * reach))];
        _lastRestore = isByTime
            ? Judge.CheckTime(moment, fraction, keepsRevision)
            : Judge.CheckRevision(moment, keepsRevision);
        return _lastRestore;
    }

    private async Task RestoreClusterAsync()
    {
        _restorer.Writes = false;
        Restorer.Restored? restored = RestoreAnyMoment();
        _restorer.Writes = true;
        if (restored is not null)
        {
            long revision = Math.Max(restored.Plan.Revision, restored.Plan.RaisedRevision);
            Note($"replace the cluster by that restore, at revision {revision}");
            Directory.Move(_restorer.DataDirectory, NextDirectory);
            await _cluster.ReplaceAsync(NextDirectory, restored.State with { Revision = revision });
        }
    }

    /// <summary>
    /// Recovers the cluster twice from the same directory. The second recovery loses a saved write, and raises the revision only
    /// by the seconds since the first.
    /// </summary>
    private async Task RecoverTwiceAsync()
    {
        (string source, ClusterState state) = (_cluster.DataDirectory, _timeline.Last.State);
        await RecoverAsync(source, state);
        await AcceptAsync();
        await _cluster.PutAsync();
        await CatchUpAsync();
        Assert.Empty(Verify());

        await RecoverAsync(source, state);
        await CatchUpAsync();
        Assert.Contains(Verify(), IsUnexpectedSeries);
    }

    private async Task RecoverAsync(string source, ClusterState state)
    {
        await _cluster.DisposeAsync();
        var survivors = new SurvivingMembers([DataDirectoryReader.Read(source, "", TimeSpan.Zero)]);
        string log = $"{source}/member/wal";
        RaisedStart raised = QuorumRecovery.ChooseStart(survivors, log, DateTimeOffset.UtcNow)!;
        Note($"recover {Path.GetFileName(source)}, at revision {raised.Revision}");
        QuorumRecovery.Apply(survivors.Best, log, NextDirectory, [_cluster.PeerUrl], raised);
        await _cluster.ReplaceAsync(NextDirectory, state with { Revision = raised.Revision });
    }

    private Task WipeAsync()
    {
        Note("start the cluster empty");
        return _cluster.ReplaceAsync(NextDirectory, ClusterState.Empty);
    }

    /// <summary>
    /// Sets the backup's clock ahead or behind by seconds or days. If that clock is already wrong, corrects it.
    /// </summary>
    private void SetClock()
    {
        long error = _random.Next(2) == 0 ? _random.Next(5, 30) * Tick : _random.Next(1, 20) * Day;
        error *= _random.Next(2) == 0 ? 1 : -1;
        _clock.Offset = _clock.Offset == 0 ? error : 0;
        _timeline.Add(_timeline.Last.State);
        Note($"the host's clock is {_clock.Offset / Tick} s ahead");
    }

    /// <summary>
    /// Advances the fake clock in one jump. If the backup process is running, the jump is up to 90 seconds and imitates a
    /// suspension of the process. Otherwise the jump is up to nine days.
    /// </summary>
    private void Pause()
    {
        long length = _random.Next(5, 90) * (_backup is null ? (long)Day / 10 : Tick);
        Note($"{length / Tick} s pass at once");
        _clock.Advance(length);
    }

    private void Stall()
    {
        Note("the store hangs");
        _backup?.Store.Stall();
    }

    private void FailStore()
    {
        int steps = _random.Next(6);
        Note($"the store fails after {steps} steps");
        _backup?.Store.FailAfter(steps);
    }

    private void Heal()
    {
        Note(_backup is null ? "start the backup" : "the store works");
        var options = new BackupRunOptions(_cluster.Options, TimeSpan.FromMilliseconds(2 * Tick),
            TimeSpan.FromMilliseconds(Keep / 3), TimeSpan.FromMilliseconds(Keep));
        _backup ??= new BackupInProcess(_place, options with { Time = _clock }, Note);
        _backup.Store.Heal();
    }

    private async Task StopBackupAsync()
    {
        if (_backup is { } backup)
        {
            Note("stop the backup");
            _backup = null;
            await backup.DisposeAsync();
        }
    }

    /// <summary>Kills the backup process during one of its next writes to the backup storage.</summary>
    private async Task KillBackupAsync()
    {
        FailStore();
        for (int ticks = 0; ticks < 10 && _backup is { Store.HasFailed: false }; ticks++)
        {
            await PassAsync(Tick);
        }

        _backup?.Store.FailAfter(0);
        await StopBackupAsync();
    }

    private async Task AcceptAsync()
    {
        await CatchUpAsync();
        await StopBackupAsync();
        string history = _timeline.Promises[^1].History;
        Note($"accept {history}");
        using (_store.Claim())
        {
            BackupCatalog.Load(_store).Accept(history, _clock);
        }

        Judge.Accepted = FileNames.NumberOfHistory(history);
        Heal();
    }
}
