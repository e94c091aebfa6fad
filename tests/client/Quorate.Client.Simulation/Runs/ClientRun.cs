using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Network;
using Quorate.Client.Simulation.Programs;

namespace Quorate.Client.Simulation.Runs;

/// <summary>
/// One simulation run: programs that use the client library call a cluster while faults are injected. When the faults have ended,
/// every program must work again.
/// </summary>
internal sealed class ClientRun : IRun
{
    private static readonly TimeSpan s_checkInterval = TimeSpan.FromMilliseconds(500);

    private readonly Random _random;
    private readonly Scene _scene;
    private readonly Nemesis _nemesis;
    private readonly List<ClientProgram> _programs = [];
    private readonly CancellationTokenSource _stop = new();
    private int _running;

    /// <summary>The thread pool must be limited to one thread, and this constructor must be called on that thread.</summary>
    /// <param name="lines">The writer for the trace of the simulation; null turns tracing off.</param>
    public ClientRun(int seed, TextWriter? lines)
    {
        World = new World(seed, lines);
        _random = World.NewRandom();
        Plan plan = Plan.Draw(_random);
        World.Write($"seed {seed}", plan.ToString());
        var etcd = new Etcd(World, plan);
        etcd.Start(plan.Members);
        _scene = new Scene(World, plan, etcd, new ClientNetwork(World, plan, etcd), new Holders(World, etcd));
        _nemesis = new Nemesis(_scene);
    }

    public World World { get; }

    public IEnumerable<(string What, int Count)> Counts => [("acquisitions", _scene.Holders.Count)];

    /// <summary>
    /// The time that client programs get to recover after the faults. Long enough for abandoned leases to expire.
    /// </summary>
    private TimeSpan Recovery => (3 * _scene.Plan.Ttl) + TimeSpan.FromSeconds(90);

    /// <exception cref="Finding">A correctness check failed.</exception>
    public async Task RunAsync()
    {
        await AwaitAsync(() => _scene.Etcd.IsServing ? null : new Finding("the cluster does not start", ""));
        await World.RunAsync(TimeSpan.FromSeconds(2));
        await StartProgramsAsync();
        World.Begin("nemesis", _nemesis.RunAsync);
        await World.RunAsync(_scene.Plan.Duration);
        await AwaitAsync(() => World.HasFaults ? new Finding("the cluster does not recover", "") : null);

        // Keep running, to check that requests which are still in transit do no harm.
        await World.RunAsync(TimeSpan.FromSeconds(Link.LongestDelay));
        Start(new Latecomer(_scene));
        await AwaitAsync(() => _scene.Holders.Check() ?? _programs.Select(program => program.Check()).FirstOrDefault(
            finding => finding is not null));
        await StopProgramsAsync();
        if (_scene.Plan.Members > 1 && _random.Chance(0.3))
        {
            await CheckMinorityAsync();
        }
        else
        {
            await CheckWatchesAsync();
        }
    }

    public void Dispose()
    {
        _scene.Etcd.Stop();
        _stop.Dispose();
    }

    private async Task StartProgramsAsync()
    {
        List<ClientProgram> programs = [new Writer(_scene)];
        if (_random.Chance(0.5))
        {
            var configured = new ConfiguredProgram(_scene);
            await configured.LoadAsync();
            programs.Add(configured);
        }

        Add(_random.Next(5), number => new LockUser(_scene, $"locker{number}"));
        Add(_random.Pick(0, 0, 4), number => new SharedLockUser(_scene, $"sharer{number}"));
        Add(_random.Pick(0, 0, 2, 3), number => new ElectedHost(_scene, $"host{number}"));
        Add(programs[^1] is ElectedHost ? 1 : 0, _ => new HostObserver(_scene));
        Add(_random.Next(3), number => new Registrant(_scene, $"registrant{number}"));
        Add(_random.Next(3), number => new Watcher(_scene, $"watcher{number}"));
        Add(_random.Next(2), number => new CacheUser(_scene, $"cache{number}"));
        Add(_random.Next(2), _ => new WatchCrowd(_scene, isBalanced: _random.Chance(0.5)));
        World.HasFaults = true;
        programs.ForEach(Start);

        void Add(int count, Func<int, ClientProgram> create) => programs.AddRange(Enumerable.Range(0, count).Select(create));
    }

    private void Start(ClientProgram program)
    {
        _programs.Add(program);
        _running++;
        World.Begin(program.Name, async () =>
        {
            await program.RunUntilStoppedAsync(_stop.Token);
            _running--;
        });
    }

    private async Task StopProgramsAsync()
    {
        World.Write("run", "stops the programs");
        _stop.Cancel();
        await AwaitAsync(() => _running > 0 ? new Finding("a program does not stop", $"{_running} still run") : null);
    }

    private async Task CheckWatchesAsync()
    {
        await AwaitAsync(() => _scene.Etcd.IsServing ? null : new Finding("the cluster does not recover", ""));
        Task trial = new WatchTrials(_scene).RunAnyAsync();
        World.Begin("trial", () => trial);
        await AwaitAsync(() => trial.IsCompleted ? null : new Finding("a watch stays silent", "in a trial after the faults"));
    }

    /// <summary>
    /// Disconnects one of three members from its peers. Once that member has noticed that it has no leader, no client call may
    /// fail.
    /// </summary>
    private async Task CheckMinorityAsync()
    {
        _nemesis.Isolate(_random.Pick(_scene.Etcd.Machines));
        await World.RunAsync(TimeSpan.FromSeconds(10));
        await AwaitAsync(() => _scene.Etcd.Machines.Count(machine => machine.Member!.LeaderId != 0) == 2 ? null
            : new Finding("the majority elects no leader", ""));
        await using var client = new EtcdClient(_scene.Network.Connect("caller"));
        Task calls = CallAsync();
        await AwaitAsync(() => calls.IsCompletedSuccessfully ? null
            : new Finding("a member without a leader fails calls", calls.Exception?.Message ?? "no response"));

        async Task CallAsync()
        {
            for (int call = 0; call < 6; call++)
            {
                await (_random.Chance(0.5) ? client.PutAsync("minority", "") : (Task)client.GetAsync("minority"));
            }
        }
    }

    /// <summary>
    /// Runs the simulation until a check passes. If that takes too long, throws the failure that the check reports.
    /// </summary>
    private async Task AwaitAsync(Func<Finding?> check)
    {
        for (TimeSpan end = World.Now + Recovery; check() is { } finding; await World.RunAsync(s_checkInterval))
        {
            if (_scene.Etcd.Cluster.Failure is { } failure)
            {
                throw new Finding("a member fails", failure.ToString());
            }

            if (World.Now >= end)
            {
                throw finding;
            }
        }
    }
}
