using Quorate.Client.Simulation.Core;
using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Cluster;

namespace Quorate.Client.Simulation.Joining;

/// <summary>The hosts of a simulation run, their command lines, and the run's randomly chosen parameters.</summary>
internal sealed class Site
{
    /// <summary>A client URL whose host name resolves to the addresses of all simulated hosts that are in use.</summary>
    public const string CommonUrl = "http://etcd:2379";

    private const int MaxHosts = 9;

    private readonly Dictionary<Machine, string> _names = [];
    private readonly Dictionary<Machine, IReadOnlyList<Machine>> _lists = [];
    private readonly Random _random;

    public Site(World world)
    {
        (World, _random) = (world, world.NewRandom());
        double share = _random.Pick(0.2, 0.4, 0.7);
        Fault[] ofCalls = [Fault.LateRequests, Fault.LateAnswers, Fault.LostAnswers];
        Plan = new Plan(MaxHosts, Ttl: default, _random.Seconds(5, 16), _random.Seconds(0.3, 2.5), _random.Pick(0.01, 0.05, 0.15),
            [.. ofCalls.Where(_ => _random.Chance(share))])
        {
            SnapshotCount = _random.Pick(10UL, 40UL, 10_000UL),
        };
        Faults = [.. Enum.GetValues<JoiningFault>().Where(fault => _random.Chance(fault == JoiningFault.LostDisk ? 0.7 : share))];
        Etcd = new Etcd(world, Plan);
        Founders = [.. Etcd.Machines.Take(_random.Pick(1, 2, 3, 3, 3, 3, 5))];
        UsesCommonUrl = _random.Chance(0.5);
    }

    /// <summary>
    /// Raised twice for each request of a joining member: when the callee receives the request, and when the caller receives the
    /// response. The arguments are the caller, the callee and the request.
    /// </summary>
    public event Action<Machine, Machine, string>? Stepped;

    public World World { get; }

    public Plan Plan { get; }

    public IReadOnlyList<JoiningFault> Faults { get; }

    public Etcd Etcd { get; }

    public ClusterOfMachines Cluster => Etcd.Cluster;

    public IReadOnlyList<Machine> Founders { get; }

    /// <summary>
    /// Whether the value of --join is <see cref="CommonUrl"/>. If false, --join lists the hosts that are in use when the process
    /// starts.
    /// </summary>
    public bool UsesCommonUrl { get; init; }

    /// <summary>The value of --voters on all hosts; 0 for a run without spares.</summary>
    public int Voters { get; init; }

    /// <summary>The hosts that have been added to the simulation and have not been shut down permanently.</summary>
    public IReadOnlyList<Machine> Hosts => [.. _names.Keys.Where(machine => !machine.IsGone)];

    /// <summary>The hosts whose members the simulated operator is replacing or removing.</summary>
    public HashSet<Machine> Leaving { get; } = [];

    /// <summary>The hosts that are to be voters at the end.</summary>
    public IEnumerable<Machine> Staying => Hosts.Except(Leaving).Where(host => !host.IsPeerPortClosed);

    /// <summary>The ids whose removal a member without data has requested.</summary>
    public HashSet<ulong> GivenUp { get; } = [];

    /// <summary>The number of "etcdctl cluster init" requests that have been sent and may still take effect.</summary>
    public int OpenFoundings { get; set; }

    /// <summary>
    /// Whether "cluster init" may be sent. False after all initial members have lost their data, because the command would then
    /// create a second cluster.
    /// </summary>
    public bool MayFound { get; set; } = true;

    public Dictionary<string, int> Counts { get; } = [];

    public void Count(string what) => Counts[what] = Counts.GetValueOrDefault(what) + 1;

    public string ZoneOf(Machine machine) => Voters > 0 && Founders.Count == 3 ? $"zone{machine.Number % 3}" : "";

    public string NameOf(Machine machine) => _names[machine];

    /// <summary>Adds the next host to the run, without starting it.</summary>
    /// <param name="name">The member's --name. If null, a name is generated.</param>
    public Machine AddHost(string? name = null)
    {
        Machine machine = Etcd.Machines[_names.Count];
        _names[machine] = name ?? $"m{machine.Number}";

        // Restart a member that has exited after its removal, as a service manager would.
        machine.Left += () => World.Scheduler.After(_random.Seconds(1, 10), machine.StartIfDown);
        return machine;
    }

    public void Start(Machine machine) => machine.StartWithJoin((options, transport, runner) =>
    {
        string[] urls = UsesCommonUrl ? [CommonUrl] : [.. Hosts.Select(host => host.ClientUrl)];
        _lists[machine] = Hosts;
        var network = new JoinNetwork(this, machine, new Random(_random.Next()));
        var settings = new JoinSettings(urls) { Voters = Voters, ReplaceDeadAfter = SpareRun.Patience, Run = runner.Drain };
        options = options with { Name = _names[machine], Zone = ZoneOf(machine) };
        return new Joiner(settings, options, network, transport) { SpentId = runner.SpentId };
    });

    /// <summary>
    /// Whether the --join list that a host was started with is outdated: every other host in it is either not a member or is
    /// leaving the cluster.
    /// </summary>
    public bool HasOutdatedList(Machine machine) => !UsesCommonUrl
        && _lists.TryGetValue(machine, out IReadOnlyList<Machine>? listed)
        && listed.All(other => other == machine || other.Id is null || Leaving.Contains(other));

    public void Step(Machine caller, Machine callee, string request) => Stepped?.Invoke(caller, callee, request);

    public override string ToString() => $"{Founders.Count} founders, {(UsesCommonUrl ? "one name" : "a list")} in --join, "
        + $"snapshots every {Plan.SnapshotCount}, {Plan.Duration.TotalSeconds:f0} s, a fault every "
        + $"{Plan.FaultInterval.TotalSeconds:f1} s and in {Plan.CallFaultRate:p0} of the calls: "
        + $"{string.Join(' ', Faults)} {string.Join(' ', Plan.Faults)}";
}
