using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Network;
using Quorate.Client.Simulation.Programs;
using Quorate.Replication.Membership;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Runs;

/// <summary>
/// One simulation run in which all members are replaced by others at new addresses, while programs keep the endpoints of the
/// first ones. Another cluster takes over the old addresses. Every program must keep working, and none may write to that cluster.
/// </summary>
internal sealed class MovingRun : IRun
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(10);

    /// <summary>The overlap that the manual asks for, and a moment for the list to arrive.</summary>
    private static readonly TimeSpan s_overlap = TimeSpan.FromSeconds(61);

    private readonly Random _random;
    private readonly Scene _scene;
    private readonly Etcd _strangers;
    private readonly int _founders;
    private readonly List<ClientProgram> _programs = [];
    private readonly CancellationTokenSource _stop = new();
    private int _running;

    /// <inheritdoc cref="ClientRun(int, TextWriter)"/>
    public MovingRun(int seed, TextWriter? lines)
    {
        World = new World(seed, lines);
        _random = World.NewRandom();
        _founders = _random.Pick(1, 3, 3);
        Fault[] faults = _random.Chance(0.5) ? [] : [Fault.LateRequests, Fault.LateAnswers, Fault.LostAnswers];
        var plan = new Plan((2 * _founders) + _random.Next(3), TimeSpan.FromSeconds(_random.Pick(10, 60)), s_limit, s_limit,
            _random.Pick(0.01, 0.05), faults);
        World.Write($"seed {seed}", $"{_founders} founders of {plan}");
        var etcd = new Etcd(World, plan);
        etcd.Start(_founders);
        _strangers = new Etcd(World, plan with { Members = 2 });
        _strangers.Start(2);
        var network = new ClientNetwork(World, plan, etcd) { Listed = _founders };
        _scene = new Scene(World, plan, etcd, network, new Holders(World, etcd));
    }

    public World World { get; }

    public IEnumerable<(string What, int Count)> Counts => [("members replaced", Machines.Count(machine => machine.IsGone))];

    private IReadOnlyList<Machine> Machines => _scene.Etcd.Machines;

    private bool HasCallFaults => _scene.Plan.Faults.Count > 0;

    public async Task RunAsync()
    {
        await AwaitAsync("the clusters do not start", () => _strangers.IsServing && Machines.Take(_founders).All(IsServing));
        await World.RunAsync(TimeSpan.FromSeconds(2));
        long untouched = _strangers.History.Revision;
        await using var holder = new EtcdClient(_scene.Network.Connect("holder"));
        Task<EtcdSession> opening = holder.OpenSessionAsync(TimeSpan.FromSeconds(10));
        await AwaitAsync("no session opens", () => opening.IsCompleted);
        World.HasFaults = true;
        Array.ForEach<ClientProgram>([new Writer(_scene), new Watcher(_scene, "watcher"), new LockUser(_scene, "locker"),
            new Registrant(_scene, "registrant"), new CacheUser(_scene, "cache")], Start);
        await AwaitListsAsync(Machines[0], holder);

        for (int next = _founders; next < Machines.Count; next++)
        {
            await ReplaceAsync(Machines[next - _founders], Machines[next], holder);
        }

        // A client's own address counts with any cluster ID until it has moved, and also while faults hide all other members.
        World.HasFaults = false;
        await World.RunAsync(s_overlap);
        for (int founder = 0; founder < _founders; founder++)
        {
            _scene.Network.HandOver(founder, _strangers);
        }

        await World.RunAsync(s_overlap);
        Start(new Latecomer(_scene, holder));
        await AwaitAsync(() => _scene.Holders.Check()
            ?? _programs.Select(each => each.Check()).OfType<Finding>().FirstOrDefault());
        World.Expect(_strangers.History.Revision == untouched, "a client writes to another cluster", "");
        World.Expect(HasCallFaults || !opening.Result.Lost.IsCancellationRequested, "a replacement ends a session", "");
        _stop.Cancel();
        await AwaitAsync("a program does not stop", () => _running == 0);
    }

    public void Dispose()
    {
        _scene.Etcd.Stop();
        _strangers.Stop();
        _stop.Dispose();
    }

    private static bool IsServing(Machine machine) => machine.IsServing && machine.Member!.LeaderId != 0;

    private async Task ReplaceAsync(Machine old, Machine successor, EtcdClient holder)
    {
        World.Write("operator", $"replaces {old.Name} by {successor.Name}");
        Member adder = old.Member!;
        await RepeatAsync(() => adder.AddMemberAsync([successor.Url], false, default), () => Added() is not null);
        successor.Join(adder.Cluster, Added()!.Id);
        await AwaitAsync("a successor does not start", () => IsServing(successor));

        // With three members and no lost messages, the end of a connection is soon enough to learn of the successor.
        if (_founders == 1 || HasCallFaults || _random.Chance(0.5))
        {
            await AwaitListsAsync(successor, holder);
        }

        (Member remover, ulong id) = (successor.Member!, old.Id!.Value);
        await RepeatAsync(() => remover.RemoveMemberAsync(id, default), () => remover.Cluster.Removed.Contains(id));
        old.Retire();
        _scene.Network.HandOver(old.Number, old.Number >= _founders ? _strangers : _scene.Etcd);

        ClusterMember? Added() => adder.Cluster.Sorted.FirstOrDefault(member => member.PeerUrls.Contains(successor.Url));
    }

    /// <summary>Waits until all clients know a voter. Only lost messages may make that take more than a minute.</summary>
    private Task AwaitListsAsync(Machine voter, EtcdClient holder) => AwaitAsync("a client does not learn of a voter",
        () => _programs.Select(program => program.Client).Append(holder)
            .All(client => client.Connection.Follower!.Members.Known?.Voters.Contains(voter.ClientUrl) == true),
        HasCallFaults ? s_limit : s_overlap);

    private async Task RepeatAsync(Func<Task> change, Func<bool> isDone)
    {
        Task attempt = Task.CompletedTask;
        await AwaitAsync("a change of the members fails", () =>
        {
            if (attempt.IsCompleted && !isDone())
            {
                attempt = change();
            }

            return isDone();
        });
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

    private Task AwaitAsync(string rule, Func<bool> condition, TimeSpan? limit = null) =>
        AwaitAsync(() => condition() ? null : new Finding(rule, ""), limit);

    private async Task AwaitAsync(Func<Finding?> check, TimeSpan? limit = null)
    {
        for (TimeSpan end = World.Now + (limit ?? s_limit); check() is { } finding; await World.RunAsync(s_step))
        {
            if (World.Now >= end)
            {
                throw finding;
            }
        }

        await World.RunAsync(TimeSpan.Zero);
    }
}
