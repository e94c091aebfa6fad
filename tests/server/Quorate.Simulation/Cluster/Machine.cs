using System.Globalization;
using Quorate.Replication;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Upkeep.Alarms;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Simulation.Network;
using Quorate.Simulation.Time;
using Quorate.Storage;
using Quorate.Storage.Files;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// A simulated computer, with a disk and a clock, that runs one member. Each run of its process is called an incarnation.
/// </summary>
internal sealed partial class Machine
{
    private const string Data = "/data";
    private const string Token = "simulation";

    private readonly ClusterOfMachines _cluster;
    private readonly Random _random;
    private readonly Random _upgrades;
    private readonly double _rate;
    private readonly Queue<Action> _waiting = new();
    private SimulatedDisk _disk;
    private TimeSpan _offset;
    private Version _version;
    private IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> _initialCluster = [];
    private bool _joins;
    private TimeSpan _wakeAt = TimeSpan.MaxValue;
    private SimulatedTransport? _transport;
    private Member? _member;
    private bool _isBusy;

    internal Machine(ClusterOfMachines cluster, int number, double rate, int seed)
    {
        _cluster = cluster;
        Number = number;
        _rate = rate;
        _random = new Random(seed);
        _upgrades = new Random(~seed);
        _version = cluster.Settings.FirstVersion;
        _offset = TimeSpan.FromSeconds(_random.Next(100));
        _disk = new SimulatedDisk(_random.Next());
        Clock = new VirtualClock(cluster.Scheduler, rate, _offset);
        Files = _disk.Mount();
    }

    public int Number { get; }

    public string Name => $"machine-{Number}";

    public string Url => UrlOf(Number);

    public VirtualClock Clock { get; private set; }

    public IFileSystem Files { get; private set; }

    public Member? Member => _member;

    /// <summary>The Raft node that this machine created most recently. It is kept after a crash.</summary>
    public RaftNode? Core { get; private set; }

    public ulong? Id { get; private set; }

    public int Incarnation { get; private set; }

    public bool IsUp { get; private set; }

    /// <summary>Whether the machine has been given its --initial-cluster setting.</summary>
    public bool IsKnown => _initialCluster.Count > 0;

    /// <summary>The names in this machine's --initial-cluster.</summary>
    public IEnumerable<string> InitialNames => _initialCluster.Select(member => member.Name);

    /// <summary>
    /// Whether the machine must be given the current member list (by <c>Join</c>) before it can try to join the cluster.
    /// </summary>
    public bool NeedsMemberList { get; private set; } = true;

    /// <summary>Whether the machine is down permanently, because its member was removed or its disk was lost.</summary>
    public bool IsGone { get; private set; }

    /// <summary>The limit of the member's heap in bytes; null for that of this process. It may change at any time.</summary>
    public long? Heap { get; set; }

    public bool IsServing => IsUp && !IsPaused && !IsWiped && _member is { IsReady: true };

    /// <summary>Whether its member is a learner that imitates Go etcd, and so refuses the calls of the client library.</summary>
    public bool RefusesAsLearner => LeadsLikeGo(Number) && _member is { IsLearner: true };

    /// <summary>Whether its member tells peers no more about itself than Go etcd does.</summary>
    public bool AnswersLikeGo => _cluster.Settings.ComparesKeys && Number % 2 == 0;

    /// <summary>Whether peers take a machine for Go etcd when it leads.</summary>
    public static bool LeadsLikeGo(int number) => number % 4 == 2;

    public static string UrlOf(int number) => $"http://machine-{number}:2380";

    public static int NumberOf(string url) => int.Parse(new Uri(url).Host["machine-".Length..], CultureInfo.InvariantCulture);

    /// <summary>Starts the machine as a member of a new cluster.</summary>
    public void StartNewCluster(IReadOnlyList<Machine> all)
    {
        NeedsMemberList = false;
        _initialCluster = [.. all.Select(machine => (machine.Name, (IReadOnlyList<string>)[machine.Url]))];
        Start();
    }

    /// <summary>
    /// Restores a snapshot of another cluster, simulates a power loss, and starts the machine as a member of a new cluster.
    /// </summary>
    /// <param name="bump">What the restore adds to the revision.</param>
    public void StartFromSnapshot(ReadOnlySpan<byte> database, IReadOnlyList<Machine> all, long bump = 0)
    {
        Restore(database, all, bump);
        StartNewCluster(all);
    }

    /// <summary>Starts the machine as a member that was added to an existing cluster.</summary>
    internal void Join(ClusterView cluster, ulong id)
    {
        if (!NeedsMemberList || IsUp)
        {
            return;
        }

        NeedsMemberList = false;
        _initialCluster =
        [
            .. cluster.Sorted.Where(member => member.Id != id).Select(member => (member.Name, member.PeerUrls)),
            (Name, [Url]),
        ];
        _joins = true;
        _version = _cluster.Settings.LastVersion;
        Start();
    }

    public void StartIfDown()
    {
        if (!IsUp && !IsGone && !StaysDown && (IsKnown || UsesJoin) && !_cluster.HasEnded)
        {
            Start();
        }
    }

    public override string ToString() => _member is null ? $"{Number} down"
        : $"{Number} {Id:x} up={IsUp} gone={IsGone} ready={_member.IsReady} leader={_member.LeaderId:x} term={_member.Term} "
            + $"commit={_member.CommittedIndex} applied={_member.AppliedIndex}";

    /// <summary>Runs an action in the member's process now, or when the process resumes if it is suspended.</summary>
    internal void Do(Action action)
    {
        if (IsUp)
        {
            _waiting.Enqueue(action);
            Wake();
        }
    }

    /// <summary>
    /// Like <see cref="Do"/>, but runs the action after the current simulation event. The action is dropped if the member's
    /// process ends first.
    /// </summary>
    internal void Post(Action action)
    {
        int incarnation = Incarnation;
        _cluster.Scheduler.After(TimeSpan.Zero, () =>
        {
            if (incarnation == Incarnation)
            {
                Do(action);
            }
        });
    }

    private void Start()
    {
        IsUp = true;
        Incarnation++;
        if (Incarnation > 1 && _upgrades.Next(3) == 0)
        {
            _version = _cluster.Settings.LastVersion;
        }

        Clock = new VirtualClock(_cluster.Scheduler, _rate, _offset);
        Files = _disk.Mount();
        _transport = new SimulatedTransport(_cluster, this);
        _member = null;
        Refusal = null;
        _wakeAt = TimeSpan.MaxValue;
        _cluster.Trace.Mark(Number, $"start of incarnation {Incarnation}, {_version}");
        if (Interlocked.Exchange(ref _nextAttempt, null) is { } waiting)
        {
            waiting.SetResult();
        }
        else
        {
            _cluster.Begin(RunProcessAsync);
        }
    }

    private MemberOptions Options() => new()
    {
        Name = Name,
        CompatVersion = _version,
        CheckedParts = _version.Minor < 7 && Number % 2 == 0 ? OldPatch.CheckedParts : null,
        DataDirectory = Data,
        PeerUrls = [Url],
        ClientUrls = [ClientUrl],
        InitialCluster = _initialCluster,
        InitialClusterToken = Token,
        JoinsExisting = _joins,
        ForceNewCluster = _wasStartedToForce,
        ElectionTimeout = _cluster.Settings.ElectionTimeout,
        PreVote = _cluster.Settings.PreVote ^ (_cluster.Settings.MixedPreVote && _random.Next(2) == 0),
        SnapshotCount = _cluster.Settings.SnapshotCount,
        SnapshotCatchUpEntries = _cluster.Settings.CatchUpEntries,
        StrictReconfigCheck = _cluster.Settings.StrictReconfiguration,
        MaxLearners = _cluster.Settings.Replicas + 1,
        MaxEntryBytes = Settings.EntryBytes,
        MaxInflightMessages = _cluster.Settings.Window,
        DivergenceMode = _cluster.Settings.ComparesKeys ? DivergenceMode.Stop : DivergenceMode.Off,
        DivergenceInterval = TimeSpan.FromMilliseconds(200),
        LeaseCheckpoint = _cluster.Settings.CheckpointsLeases,
        LeaseCheckpointInterval = TimeSpan.FromSeconds(3),
        BcryptCost = 4,
        HeapLimit = Heap is null ? null : () => Heap.Value,
        MaxSnapshots = 2,
        MaxWals = 2,
        StoredIndexBytes = 8 * 1024,
        StoredIndexInterval = TimeSpan.FromSeconds(1),
        Files = Files,
        Time = Clock,
        Random = new Random(_random.Next()),
        HasThreads = false,
        Log = _cluster.Trace.IsWritten || _cluster.Settings.Faults.Contains(FaultKind.StuckLogSink) ? WriteLog : null,
    };

    private void Identified(Member member)
    {
        (_member, ForcesNewCluster) = (member, false);
        if (_wasStartedToForce)
        {
            StartedWithForceFlag?.Invoke(member);
        }

        if (IsWiped)
        {
            return;
        }

        Id = member.Id;
        Core = member.Loop.Node;
        int incarnation = Incarnation;
        member.Keyspace.Changed += (revision, changes) =>
        {
            if (incarnation == Incarnation && !MayBeMisplaced)
            {
                _cluster.Truth.Applied(Number, revision, changes);
            }
        };
    }

    /// <summary>
    /// Runs the actions queued for the member's process and any work of the member that is due. Then checks the simulation's
    /// invariants.
    /// </summary>
    private void Wake()
    {
        if (_isBusy || !IsUp || _member is null || IsPaused)
        {
            return;
        }

        int incarnation = Incarnation;
        _isBusy = true;
        try
        {
            do
            {
                while (_waiting.TryDequeue(out Action? action))
                {
                    action();
                }

                _member.Step(MayRun);
            }
            while (_waiting.Count > 0);
        }
        catch (Exception error) when (Is<SimulatedCrashException>(error))
        {
            _isBusy = false;
            CrashAtWrite(incarnation);
            return;
        }
        finally
        {
            _isBusy = false;
        }

        Check();
        WakeLater();
    }

    private void Check()
    {
        Member member = _member!;
        if (MayBeMisplaced && (member.Failure is BootstrapException || member.WasRemoved))
        {
            Refuse(member.Failure ?? new BootstrapException("it was removed"));
            return;
        }

        bool isOutdated = member.Failure?.Message == StartErrors.OutdatedData;
        if (member.Failure is { } failure && !isOutdated)
        {
            if (Is<SimulatedCrashException>(failure))
            {
                CrashAtWrite(Incarnation);
                return;
            }

            if (Is<SimulatedFaultException>(failure))
            {
                EndByFault(failure);
                return;
            }

            if (Heap is not null && failure.Message.StartsWith(MemoryAlarm.OutgrownText, StringComparison.Ordinal))
            {
                _cluster.Trace.Mark(Number, failure.Message, "!");
                Crash(CrashLoss.None);
                return;
            }

            if (_isDamaged && Is<StorageException>(failure) && !member.MayHeal)
            {
                RestartDamaged(failure);
                return;
            }

            if ((IsWiped && failure is BootstrapException) || HasNoticedRollback(failure))
            {
                RefuseWiped(failure.Message);
                return;
            }

            _ended.TrySetResult(true);
            return;
        }

        // Fail the simulation on any mismatch between the members' key-value hashes, even a temporary one. If writes had stopped
        // at the mismatching revision, a member would have reported that its data has diverged.
        if (member.Divergence is not { Reason: null, Warnings: [] } || member.Options.Metrics.HashMismatches.Value > 0)
        {
            throw new SimulationFailure($"machine {Number} finds a difference where there is none: "
                + $"{member.Divergence.Reason} {string.Join(' ', member.Divergence.Warnings)}");
        }

        _isDamaged &= member.Backend.HasUncheckedPages;
        if (member.Stopped.IsCompleted && !member.WasRemoved && _afterStop is { } afterStop)
        {
            End();
            _disk.Crash(CrashLoss.None);
            afterStop();
            return;
        }

        if (member.Stopped.IsCompleted)
        {
            Truth.Expect(member.WasRemoved || isOutdated, $"machine {Number} stopped by itself");
            Truth.Expect(_cluster.Invariants.WasRemoved(member.Id), $"machine {Number} has left, but nobody removed it");
            _cluster.Trace.Mark(Number, "was removed from the cluster");
            _ended.TrySetResult(true);
            return;
        }

        if (IsWiped || MayBeMisplaced)
        {
            return;
        }

        _cluster.Trace.Timeline?.Is(_cluster.Scheduler.Now, Number,
            Core!.Role switch { RaftRole.Leader => "leader", RaftRole.Follower => "follower", _ => "candidate" }, Core.Term);
        _cluster.Invariants.Check(this, Core!);
    }

    private void RefuseWiped(string reason)
    {
        _cluster.Trace.Mark(Number, $"refuses to run without its data: {reason}", "!");
        End();
        IsGone = true;
    }

    private void WakeLater()
    {
        if (!IsUp)
        {
            return;
        }

        // While one of the member's simulated threads is blocked, the member always has overdue work. Use a longer minimum delay
        // then, to avoid a busy loop.
        TimeSpan least = HasHungDisk ? TimeSpan.FromMilliseconds(50) : IsHeldUp ? TimeSpan.FromMilliseconds(5)
            : TimeSpan.FromTicks(2);
        TimeSpan wait = Clock.ToVirtual(_member!.TimeUntilDue);
        TimeSpan due = _cluster.Scheduler.Now + (wait > TimeSpan.Zero ? wait : TimeSpan.Zero) + least;
        if (due < _wakeAt || _wakeAt <= _cluster.Scheduler.Now)
        {
            _wakeAt = due;
            int incarnation = Incarnation;
            _cluster.Scheduler.At(due, () =>
            {
                if (incarnation == Incarnation)
                {
                    Wake();
                }
            });
        }
    }

    private void End()
    {
        IsUp = false;
        _afterStop = null;
        Incarnation++;
        _transport!.Stop();
        Clock.IsStopped = true;
        _member?.Crash();
        _waiting.Clear();
        _heldUntil.Clear();
        _busyUntil.Clear();
        _cluster.Trace.Timeline?.Is(_cluster.Scheduler.Now, Number, "down", 0);
    }

    private static bool Is<T>(Exception error) => error is T || (error.InnerException is { } inner && Is<T>(inner));
}
