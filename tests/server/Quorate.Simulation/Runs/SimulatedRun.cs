using Quorate.Replication.Running;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Tests.Aging;

namespace Quorate.Simulation.Runs;

/// <summary>One run: a cluster starts, runs with faults, recovers without faults, and is checked (spec 08 §20).</summary>
internal sealed partial class SimulatedRun
{
    private readonly ClusterOfMachines _cluster;
    private readonly Nemesis _nemesis;
    private readonly List<WatchClient> _watchers = [];
    private readonly SteadyLeaseClient _steady;
    private readonly LockClients _locks;
    private readonly Random _random;
    private readonly FailingCall? _failing;
    private readonly bool _onlyLocks;
    private readonly MemoryRun? _memory;
    private readonly Past? _past;

    /// <summary>
    /// Counts the clients that <c>ExpectWrite</c> has created, so that each gets its own number and writes unique values.
    /// </summary>
    private int _lastClients;

    public SimulatedRun(RunOptions options)
    {
        _random = new Random(options.Seed);
        _failing = options.Failing;
        Settings settings = _failing is not null ? s_life : Settings.Draw(_random) with
        {
            FirstVersion = Settings.DrawVersion(new Random(~options.Seed)),
            ComparesKeys = options.Seed % 3 == 0,
            CheckpointsLeases = options.Seed % 2 == 0,
            Replicas = Math.Max(0, (options.Seed % 5) - 2),
        };

        // The run with failing calls includes a first start.
        _past = _failing is null ? Past.Draw(new Random(_random.Next())) : null;
        _onlyLocks = options.OnlyLocks;
        settings = _onlyLocks ? settings.ForLocks() : settings;
        settings = options.FillsMemory ? settings.ForMemory() : settings;
        _cluster = new ClusterOfMachines(settings, new Random(_random.Next()), options.Lines, options.Timeline);
        _memory = options.FillsMemory ? new MemoryRun(_cluster, _random) : null;
        _nemesis = new Nemesis(_cluster);
        _steady = new SteadyLeaseClient(_cluster, new Random(options.Seed));
        _locks = new LockClients(_cluster, new Random(~options.Seed));
        IReadOnlyList<PlannedFault> all = PlannedFault.Draw(settings, new Random(_random.Next()));
        Duration = options.Seconds is { } seconds ? TimeSpan.FromSeconds(seconds) : settings.Duration;
        Plan = [.. all.Where(fault => fault.At < Duration && options.Only?.Contains(fault.Number) != false)];
        _cluster.Trace.Write(-1, $"seed {options.Seed}: {settings}");
    }

    public ClusterOfMachines Cluster => _cluster;

    /// <summary>The faults to inject.</summary>
    public IReadOnlyList<PlannedFault> Plan { get; }

    public TimeSpan Duration { get; }

    /// <summary>The number of injected faults of each kind.</summary>
    public IReadOnlyDictionary<FaultKind, long> Faults => _nemesis.Counts;

    /// <summary>The number of successful Lock and Campaign calls.</summary>
    public int Grants => _locks.History.Grants.Count;

    /// <summary>Throws if an invariant or a check is violated.</summary>
    public void Run()
    {
        // Without a synchronization context, continuations run inline when their task completes, so they stay on this thread.
        SynchronizationContext? before = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            StartCluster();
            AddReplicas();
            if (_memory is not null)
            {
                _memory.Run();
                CheckConvergence();
                CheckStates();
                return;
            }

            if (_onlyLocks)
            {
                RunLocks();
                return;
            }

            if (_failing is null)
            {
                StartClients();
                _nemesis.Begin(Plan);
                _cluster.Begin(_cluster.StartAddedMachinesAsync);
                _cluster.Run(Duration);
            }
            else
            {
                StartWatchers();
                Live();
            }

            Heal();
            ExpectPromptRecovery(mayHaveSlowVotes: true);
            CheckConvergence();
            if (_failing is null)
            {
                _locks.Finish();
                CheckConvergence();
            }

            CheckAllMembersServe();
            if (!_nemesis.IsChanging && _failing is null)
            {
                // Wait for convergence again, because a delayed membership change may have taken effect during the previous
                // check.
                CheckConvergence();
                CutOffLearners();
                InjectLastFault();
            }

            CheckStates();
            CheckHistory();
            CheckLeases();
            if (_random.Next(4) == 0 && _failing is null)
            {
                CheckRestore();
            }
            else if (_random.Next(6) == 0 && _failing is null && !_nemesis.IsChanging)
            {
                BlockCommits();
            }
        }
        finally
        {
            _cluster.HasEnded = true;
            foreach (Machine machine in _cluster.Machines)
            {
                machine.Crash(Disks.CrashLoss.None);
            }

            SynchronizationContext.SetSynchronizationContext(before);
        }
    }

    private void RunLocks()
    {
        _locks.Start();
        _nemesis.Begin(Plan);
        _cluster.Run(Duration);
        Heal();
        CheckConvergence();
        _locks.Finish();
        CheckHistory();
    }

    private void StartCluster()
    {
        for (int i = 0; i < _cluster.Settings.Machines; i++)
        {
            _cluster.AddMachine().Heap = _memory?.DrawHeap();
        }

        if (_past is not null)
        {
            _cluster.Age(_past, _cluster.Machines, machine => machine.Name);
        }

        if (_failing is not null)
        {
            Subject.FailCall(_failing);
        }

        foreach (Machine machine in _cluster.Machines)
        {
            machine.StartNewCluster([.. _cluster.Machines]);
        }

        Truth.Expect(_cluster.RunUntil(() => _cluster.Machines.All(machine => machine.IsServing), TimeSpan.FromSeconds(60)),
            "a new cluster does not come to serve");
    }

    private void StartClients()
    {
        for (int i = 0; i < _cluster.Settings.Clients; i++)
        {
            var client = new KeyClient(_cluster, i, new Random(_random.Next()));
            _cluster.Begin(client.RunAsync);
        }

        for (int i = 0; i < 3; i++)
        {
            _cluster.Begin(new LeaseClient(_cluster, 900 + i, new Random(_random.Next())).RunAsync);
        }

        _cluster.Begin(_steady.RunAsync);
        _locks.Start();
        if (_cluster.Settings.UsesAuth)
        {
            _cluster.Begin(new AuthClient(_cluster, new Random(_random.Next())).RunAsync);
        }

        StartWatchers();
    }

    private void StartWatchers()
    {
        for (int i = 0; i < 2; i++)
        {
            var watcher = new WatchClient(_cluster, new Random(_random.Next()));
            _watchers.Add(watcher);
            _cluster.Begin(watcher.RunAsync);
        }
    }

    private void Heal()
    {
        _cluster.Trace.Mark(-1, "all faults end");
        _nemesis.HasStopped = true;
        EndFaults();
        _cluster.IsEnding = true;
    }

    private void EndFaults()
    {
        _cluster.Network.EndFaults();
        foreach (Machine machine in _cluster.Machines.ToArray())
        {
            machine.Heal();
        }
    }

    /// <summary>Returns the machines of the newest configuration that any member has applied.</summary>
    private Machine[] Members()
    {
        Member? newest = _cluster.Machines.Where(machine => machine.IsServing)
            .Select(machine => machine.Member!).MaxBy(member => member.AppliedIndex);
        return newest is null ? []
            : [.. _cluster.Machines.Where(machine => machine.Id is { } id && newest.Cluster.Members.ContainsKey(id))];
    }

    private Machine Leader() => Members().Single(machine => machine.Member!.IsLeader);
}
