using Quorate.Diagnostics.Logging;
using Quorate.Mvcc.Backing;
using Quorate.Simulation.Disks;
using Quorate.Simulation.Runs;
using Quorate.Storage.Bolt;

namespace Quorate.Simulation.Cluster;

/// <summary>The faults that can be injected into a machine.</summary>
internal sealed partial class Machine
{
    private const int LastWrite = 4096;

    private static readonly string[] s_diskLoops = ["log-writer", "committer"];

    private readonly Dictionary<string, TimeSpan> _heldUntil = [];

    /// <summary>
    /// While the disk is slow: the time at which each pending sync finishes. The key is the name of the simulated thread that
    /// waits for the sync, "log-writer" or "committer".
    /// </summary>
    private readonly Dictionary<string, TimeSpan> _busyUntil = [];

    private TimeSpan _pausedUntil;
    private (TimeSpan Least, TimeSpan Most) _syncTime;
    private (TimeSpan Pause, TimeSpan Until) _slowApplier;
    private TimeSpan _slowUntil;
    private TimeSpan _sinkStuckUntil;
    private CrashLoss _lossAtWrite;
    private string _running = "";
    private bool _isDamaged;
    private bool _wasEverDamaged;

    /// <summary>Is set while the member stops gracefully.</summary>
    private Action? _afterStop;

    /// <summary>While this is true, the machine is not restarted.</summary>
    public bool StaysDown { get; set; }

    /// <summary>
    /// Whether the machine has lost its disk. Its process must then not vote or acknowledge entries under its old member id.
    /// </summary>
    public bool IsWiped { get; private set; }

    /// <summary>Whether disk operations hang: they neither complete nor fail.</summary>
    public bool HasHungDisk { get; private set; }

    private TimeSpan Now => _cluster.Scheduler.Now;

    internal bool IsPaused => Now < _pausedUntil;

    /// <summary>Ends the calls of clients before an orderly stop.</summary>
    internal Func<Task>? Drain { get; set; }

    private bool IsSlow => Now < _slowUntil;

    private bool IsHeldUp => HasHungDisk || IsSlow || Now < _sinkStuckUntil || _heldUntil.Count > 0;

    /// <summary>Ends the process. The argument selects which unsynced writes are lost.</summary>
    public void Crash(CrashLoss loss)
    {
        if (IsUp)
        {
            if (!_cluster.HasEnded)
            {
                _cluster.Trace.Mark(Number, loss == CrashLoss.None ? "is killed"
                    : $"loses power, and of what was not synced {loss}", "✕");
            }

            End();
            _disk.Crash(loss);
        }
    }

    /// <summary>Stops the member as SIGTERM does: a leader hands over, and the files are closed.</summary>
    public void StopGracefully(Action afterStop)
    {
        _cluster.Trace.Mark(Number, "is stopped", "✕");
        _afterStop = afterStop;
        Do(() => _cluster.Begin(async () =>
        {
            int incarnation = Incarnation;
            await (Drain?.Invoke() ?? Task.CompletedTask);
            if (incarnation == Incarnation)
            {
                await _member!.StopAsync();
                Post(Wake);
            }
        }));
    }

    /// <summary>Fails a sync of the database, and cuts the power in one of the first commits after the restart.</summary>
    public void FailCommitThenLosePower(Random random)
    {
        // A commit syncs its data pages and then its meta page.
        const int MetaSync = 2;
        int syncs = 0, last = MetaSync + random.Next(2, 4);
        _disk.Operating = operation =>
        {
            if (operation != $"sync {Data}/member/snap/db")
            {
                return;
            }

            if (++syncs == MetaSync)
            {
                // With a stored index, the first commit after a start reuses no page.
                Backend.DeleteStoredIndex(Files, $"{Data}/member/index");
                FailAfter(0);
            }
            else if (syncs == last)
            {
                CrashAfter(0, CrashLoss.All);
            }
        };
    }

    /// <summary>Schedules a power loss in the middle of one of the next disk operations.</summary>
    public void CrashAfter(int operations, CrashLoss loss)
    {
        _lossAtWrite = loss;
        _disk.CrashAfter(operations);
    }

    /// <summary>Suspends the process. Incoming messages are queued until it resumes.</summary>
    public void Pause(TimeSpan time)
    {
        _pausedUntil = Now + time;
        _cluster.Scheduler.At(_pausedUntil, Wake);
    }

    /// <summary>For a while, each sync takes a random time within the given bounds.</summary>
    public void SlowDisk(TimeSpan least, TimeSpan most, TimeSpan time)
    {
        _syncTime = (least, most);
        _slowUntil = Now + time;
    }

    /// <summary>For a while, the member often pauses between applying two batches of log entries.</summary>
    public void SlowApplier(TimeSpan pause, TimeSpan time) => _slowApplier = (pause, Now + time);

    /// <summary>Starts the machine with its old flags on an empty disk.</summary>
    public void Wipe()
    {
        Crash(CrashLoss.None);
        _cluster.Trace.Mark(Number, "loses its disk", "!");
        _disk = new SimulatedDisk(_random.Next());
        IsWiped = true;
        StartIfDown();
    }

    /// <summary>Turns the machine off permanently.</summary>
    public void Retire()
    {
        Crash(CrashLoss.None);
        IsGone = true;
    }

    /// <summary>Blocks one of the member's simulated threads, such as "applier" or "log-writer", for a while.</summary>
    public void Hold(string loop, TimeSpan time)
    {
        _heldUntil[loop] = Now + time;
        _cluster.Scheduler.At(Now + time, Wake);
    }

    /// <summary>
    /// Makes the disk, the process or the network hang without an error, for longer than any timeout of the server.
    /// </summary>
    /// <returns>The name of the part that hangs: "disk", "process" or "links".</returns>
    public string Hang(Random random)
    {
        switch (random.Next(3))
        {
            case 0:
                HasHungDisk = true;
                return "disk";
            case 1:
                Pause(TimeSpan.FromHours(2));
                return "process";
            default:
                _cluster.Network.Hang(Number);
                return "links";
        }
    }

    /// <summary>
    /// Blocks the log output for a while, so that each simulated thread of the member stalls when it logs a message.
    /// </summary>
    public void StickLogSink(TimeSpan time) => _sinkStuckUntil = Now + time;

    public void FillDisk(long left) => _disk.Capacity = _disk.Used + left;

    public void FreeDisk() => _disk.Capacity = long.MaxValue;

    /// <summary>Makes one of the next disk operations fail.</summary>
    public void FailAfter(int operations) => _disk.FailAfter(operations);

    /// <summary>
    /// The number of file system calls that this machine made until fault injection ended. Restarts do not reset the count.
    /// </summary>
    public long Calls { get; private set; }

    /// <summary>The file system call that failed because of <see cref="FailCall"/>.</summary>
    public string? FailedCall => _disk.FailedCall;

    /// <summary>
    /// Makes the file system call with the given sequence number fail. The numbering continues across restarts.
    /// </summary>
    public void FailCall(FailingCall call) => _disk.FailCall(call.Number, call.Failure);

    /// <summary>Makes the database unreadable while the machine is down.</summary>
    public void LoseDatabase() => _wasEverDamaged = _isDamaged = _disk.MakeUnreadable($"{Data}/member/snap/db", 0)
        && _disk.MakeUnreadable($"{Data}/member/snap/db", 4096);

    /// <summary>Makes the database of the running member unreadable, and lets the member notice that.</summary>
    public void FindDatabaseLost() => Do(() =>
    {
        LoseDatabase();
        _member!.Fail("database", new BoltException("a page is damaged"));
    });

    /// <summary>Shifts the wall clock. Its rate and the monotonic clock do not change.</summary>
    public void JumpClock(TimeSpan by)
    {
        _offset += by;
        Clock.Jump(by);
    }

    /// <summary>Silently corrupts a random data file of the member. Returns false if the chosen file is too small.</summary>
    public bool Damage(Random random)
    {
        string[] files = [.. _disk.AllFiles().Where(path => Path.GetExtension(path) is ".wal" or ".snap" or "")];
        string path = random.Next(2) == 0 ? files.LastOrDefault(path => path.EndsWith(".wal", StringComparison.Ordinal)) ?? ""
            : files[random.Next(files.Length)];
        if (_disk.EndOfDataOf(path) is not (> 2 * LastWrite and var written))
        {
            return false;
        }

        // Leave the end of the file's data intact, because corruption there cannot be distinguished from a torn write.
        written -= LastWrite;
        _wasEverDamaged = _isDamaged = true;
        switch (random.Next(3))
        {
            case 0:
                return _disk.FlipBit(path, random.NextInt64(written), random.Next(8));
            case 1:
                return _disk.MakeUnreadable(path, random.NextInt64(written));
        }

        long sectors = written / 512;
        _disk.Misdirect(path, 512 * random.NextInt64(sectors), 512 * random.NextInt64(sectors));
        return true;
    }

    /// <summary>Ends all faults of the machine, and restarts it if it is down.</summary>
    public void Heal()
    {
        if (_afterStop is not null)
        {
            Crash(CrashLoss.None);
        }

        _disk.Operating = null;
        _pausedUntil = _slowUntil = _sinkStuckUntil = TimeSpan.Zero;
        _slowApplier = default;
        _busyUntil.Clear();
        _heldUntil.Clear();
        HasHungDisk = false;
        _disk.CrashAfter(long.MaxValue);
        _disk.FailAfter(long.MaxValue);
        _disk.FailCall(long.MaxValue, default);
        Calls = _disk.Calls;
        FreeDisk();
        StaysDown = false;
        StartIfDown();
        Wake();
    }

    private bool MayRun(string loop)
    {
        if (_heldUntil.TryGetValue(loop, out TimeSpan held))
        {
            if (held > Now)
            {
                return false;
            }

            _heldUntil.Remove(loop);
        }

        if (loop == "applier" && Now < _slowApplier.Until && _random.Next(3) == 0)
        {
            Hold(loop, _slowApplier.Pause * _random.NextDouble());
            return false;
        }

        if (s_diskLoops.Contains(loop) && (HasHungDisk || (IsSlow && !MaySync(loop))))
        {
            return false;
        }

        _running = loop;
        return true;
    }

    /// <summary>
    /// Simulates a slow disk. The first call starts a random delay for the next sync of the given simulated thread. Returns true
    /// once that delay has passed. Further writes during the delay do not extend it.
    /// </summary>
    private bool MaySync(string loop)
    {
        if (!_busyUntil.TryGetValue(loop, out TimeSpan done))
        {
            done = _busyUntil[loop] = Now + _syncTime.Least + ((_syncTime.Most - _syncTime.Least) * _random.NextDouble());
            _cluster.Scheduler.At(done, Wake);
        }

        return done <= Now && _busyUntil.Remove(loop);
    }

    private void WriteLog(LogLevel level, string message, IReadOnlyList<(string Key, object? Value)> fields)
    {
        if (Now < _sinkStuckUntil && _running.Length > 0)
        {
            _heldUntil[_running] = _sinkStuckUntil;
        }

        if (_cluster.Trace.IsWritten)
        {
            _cluster.Trace.Write(Number,
                $"{level.ToString().ToLowerInvariant()} {message} {string.Join(' ', fields.Select(field =>
                $"{field.Key}={(field.Value is IEnumerable<string> texts ? string.Join(',', texts) : field.Value)}"))}");
        }
    }

    private void CrashAtWrite(int incarnation)
    {
        if (IsUp && incarnation == Incarnation)
        {
            _cluster.Trace.Mark(Number, $"loses power in a write, and of what was not synced {_lossAtWrite}", "✕");
            End();
            _disk.Crash(_lossAtWrite);
            _cluster.Scheduler.After(TimeSpan.FromMilliseconds(_random.Next(10, 5000)), StartIfDown);
        }
    }

    /// <summary>Ends the process after a disk error and schedules a restart, sometimes followed by a power loss.</summary>
    private void EndByFault(Exception error)
    {
        if (IsUp)
        {
            _cluster.Trace.Mark(Number, $"ends: {error.Message}", "✕");
            End();
            _disk.Crash(CrashLoss.None);
            if (_random.Next(3) == 0)
            {
                // Cut the power during or soon after the restart. The disk error may have left data unsynced, and the restarted
                // process must not treat that data as durable.
                CrashAfter(_random.Next(20), CrashLoss.All);
            }

            int down = Is<SimulatedHangException>(error) ? 15_000 : _random.Next(100, 5000);
            _cluster.Scheduler.After(TimeSpan.FromMilliseconds(down), StartIfDown);
        }
    }

    /// <summary>
    /// Restarts a member that has detected corruption at run time. At startup, the member must detect the corruption again, and
    /// either repair it or refuse to start.
    /// </summary>
    private void RestartDamaged(Exception error)
    {
        _cluster.Trace.Mark(Number, $"ends: {error.Message}", "✕");
        End();
        _disk.Crash(CrashLoss.None);
        _cluster.Scheduler.After(TimeSpan.FromMilliseconds(100), StartIfDown);
    }
}
