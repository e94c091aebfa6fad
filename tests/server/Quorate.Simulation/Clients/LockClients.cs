using Quorate.Replication.Running;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Histories.Coordination;

namespace Quorate.Simulation.Clients;

/// <summary>The contenders and observers of one lock, whose history the <see cref="CoordinationChecker"/> judges.</summary>
internal sealed class LockClients(ClusterOfMachines cluster, Random random)
{
    private const string Name = "locks/queue";
    private const int Contenders = 3;

    /// <summary>For each contender. A member would scan a range of 64 keys on another thread, even if they are deleted.</summary>
    private const int Sessions = 11;

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(120);

    private readonly CoordinationHistory _history = new("locks/");
    private readonly Dictionary<Member, IRoute> _routes = [];
    private readonly List<RecordedStreams> _observers = [];
    private readonly CancellationTokenSource _stop = new();
    private IReadOnlyList<IRoute> _lastServing = [];
    private int _running;

    public CoordinationHistory History => _history;

    public void Start()
    {
        for (int i = 0; i < 2; i++)
        {
            _observers.Add(new RecordedStreams(_history, Name, PickRoute, cluster.Clock));
            cluster.Begin(() => _observers[^1].RunAsync(_stop.Token));
        }

        for (int i = 0; i < Contenders; i++)
        {
            cluster.Begin(ContendAsync);
        }
    }

    /// <summary>After the faults, all calls must end, a new candidate must be elected, and all observers must show it.</summary>
    public void Finish()
    {
        Truth.Expect(cluster.RunUntil(() => _running == 0, s_patience), "a call for a lock never ends");
        for (int attempt = 1; !TryElect(); attempt++)
        {
            Truth.Expect(attempt < 8, "stale observer: no new leader is elected and shown to all observers");
        }

        _stop.Cancel();
    }

    public IReadOnlyList<string> Check() => new CoordinationChecker(_history, cluster.Truth.Changes, cluster.Compacted).Check();

    private bool TryElect()
    {
        var session = new RecordedSession(_history, random.NextInt64(1, long.MaxValue));
        Task campaign = CampaignAsync(PickRoute());
        TimeSpan ttl = TimeSpan.FromSeconds(LeaseClient.MaxTtl);
        bool isShown = cluster.RunUntil(
            () => campaign.IsCompleted && _observers.TrueForAll(observer => observer.Leader == session.KeyIn(Name)), ttl);
        _ = session.RevokeAsync(PickRoute());
        return isShown;

        async Task CampaignAsync(IRoute route)
        {
            await session.OpenAsync(route, LeaseClient.MaxTtl);
            await session.AcquireAsync(route, Name, isCampaign: true, _stop.Token);
        }
    }

    private async Task ContendAsync()
    {
        TimeSpan round = cluster.Settings.Duration / Sessions;
        var contender = new RandomContender(_history, Name, Routes, cluster.Clock, round / 2, new Random(random.Next()));
        _running++;
        for (int session = 0; session < Sessions && !cluster.IsEnding; session++)
        {
            await contender.RunOnceAsync();

            // All contenders begin their sessions at about the same time, so that they meet in the queue.
            TimeSpan rest = round - TimeSpan.FromTicks(cluster.Scheduler.Now.Ticks % round.Ticks);
            await Task.Delay(cluster.IsEnding ? TimeSpan.Zero : rest, cluster.Clock);
        }

        _running--;
    }

    private IRoute PickRoute() => Routes()[random.Next(_lastServing.Count)];

    /// <summary>While no member serves, clients keep calling those that did last.</summary>
    private IReadOnlyList<IRoute> Routes()
    {
        IRoute[] serving = [.. cluster.Machines
            .Where(machine => machine.IsServing && !cluster.Invariants.WasRemoved(machine.Member!.Id)).Select(RouteTo)];
        return _lastServing = serving.Length > 0 ? serving : _lastServing;
    }

    private IRoute RouteTo(Machine machine) =>
        _routes.GetValueOrDefault(machine.Member!) ?? (_routes[machine.Member!] = new SimulatedRoute(cluster, machine, _history));
}
