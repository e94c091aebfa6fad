using Quorate.Protocol.KeyValues;
using Quorate.Replication.Membership;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Histories;
using Quorate.Simulation.Network;
using Quorate.Simulation.Reporting;
using Quorate.Simulation.Time;
using Quorate.Tests.Aging;

namespace Quorate.Simulation.Cluster;

/// <summary>A whole cluster with its clients, which runs on one thread in virtual time.</summary>
internal sealed class ClusterOfMachines
{
    private readonly List<Machine> _machines = [];
    private readonly Dictionary<string, long> _seen = [];

    /// <summary>The ids of removed members whose address was reused. A member that lags behind may still list them.</summary>
    private readonly HashSet<ulong?> _formerMembers = [];

    /// <param name="scheduler">An existing scheduler whose virtual time the cluster uses; null to create a new one.</param>
    public ClusterOfMachines(Settings settings, Random random, TextWriter? trace, Timeline? timeline = null,
        Scheduler? scheduler = null)
    {
        Settings = settings;
        Random = random;
        Scheduler = scheduler ?? new Scheduler();
        Clock = new VirtualClock(Scheduler, 1, TimeSpan.Zero);
        Truth = new Truth(Scheduler);
        Trace = new Trace(Scheduler, trace, timeline);
        Network = new SimulatedNetwork(Scheduler, new Random(random.Next()), timeline);
        Invariants = new Invariants(this);
    }

    public Settings Settings { get; }

    public Random Random { get; }

    public Scheduler Scheduler { get; }

    /// <summary>The clock of the clients.</summary>
    public VirtualClock Clock { get; }

    public SimulatedNetwork Network { get; }

    public Truth Truth { get; }

    public Trace Trace { get; }

    public Invariants Invariants { get; }

    /// <summary>Called when the disk of a machine is damaged beyond use.</summary>
    public Action<Machine>? Lost { get; set; }

    /// <summary>All machines, including those that were removed, in the order of their numbers.</summary>
    public IReadOnlyList<Machine> Machines => _machines;

    public List<Operation> Operations { get; } = [];

    public List<LeaseHistory> Leases { get; } = [];

    public long Answered { get; set; }

    public long AnsweredByLearners { get; set; }

    public long Unanswered { get; set; }

    /// <summary>If true, clients send no new requests.</summary>
    public bool IsEnding { get; set; }

    public bool HasEnded { get; set; }

    /// <summary>The highest revision for which a compaction was requested, whether or not the request succeeded.</summary>
    public long Compacted { get; set; }

    /// <summary>The first exception of a background task of a client or a member.</summary>
    public Exception? Failure { get; private set; }

    /// <param name="reusesAddress">
    /// If true, the new machine takes the address of a removed one, if there is any. Other members may not have applied that
    /// removal yet.
    /// </param>
    public Machine AddMachine(bool reusesAddress = false)
    {
        double rate = 1 + (Settings.ClockDrift * ((2 * Random.NextDouble()) - 1));
        int number = reusesAddress ? _machines.FindIndex(machine => machine.IsGone) : -1;
        if (number >= 0)
        {
            _formerMembers.Add(_machines[number].Id);
            return _machines[number] = new Machine(this, number, rate, Random.Next());
        }

        var machine = new Machine(this, _machines.Count, rate, Random.Next());
        _machines.Add(machine);
        return machine;
    }

    /// <summary>
    /// Gives machines that have never run the data of a cluster with a past, and returns its keys. They are among those that
    /// <see cref="KeyClient"/> uses.
    /// </summary>
    /// <param name="nameOf">Returns the name with which a machine will start.</param>
    public IReadOnlyList<KeyValue> Age(Past past, IReadOnlyList<Machine> machines, Func<Machine, string> nameOf)
    {
        Trace.Write(-1, past.ToString());
        ClusterMember[] members = [.. machines.Select(machine => machine.AsMember(nameOf(machine)))];
        var directory = new AgedDirectory(past, members, ["k0", "k1", "k2", "k4", "k5", "k9"]);
        foreach ((Machine machine, ClusterMember member) in machines.Zip(members))
        {
            machine.Age(directory, member);
        }

        Truth.ContinueFrom(past.Revision, directory.Pairs);
        Compacted = past.Revision;
        Operations.AddRange(directory.Pairs.Select(pair => new Operation
        {
            Client = -1,
            Kind = OperationKind.Put,
            Key = pair.Key.ToStringUtf8(),
            Value = pair.Value.ToStringUtf8(),
            Begun = TimeSpan.Zero,
            Answered = TimeSpan.Zero,
            Revision = pair.ModRevision,
        }));
        return [.. directory.Pairs];
    }

    /// <summary>
    /// A "member add" request can add the member even if the request fails or times out. Like an operator, this method polls the
    /// member list, and starts the machine of each member that was added in this way.
    /// </summary>
    public async Task StartAddedMachinesAsync()
    {
        while (!HasEnded)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Clock);
            if (_machines.Any(machine => machine.NeedsMemberList) && await GetMembershipAsync() is { } view)
            {
                foreach (Machine machine in _machines.Where(machine => machine.NeedsMemberList).ToArray())
                {
                    if (view.Sorted.FirstOrDefault(member =>
                        member.PeerUrls.Contains(machine.Url) && !_formerMembers.Contains(member.Id)) is { } forgotten)
                    {
                        machine.Join(view, forgotten.Id);
                    }
                }
            }
        }
    }

    /// <summary>
    /// Returns the member list after a linearizable read. If the read fails, for example because added machines have not started
    /// and there is no quorum, returns the list of the member that has applied the most entries.
    /// </summary>
    private async Task<ClusterView?> GetMembershipAsync()
    {
        if (_machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.LeaderId != 0)?.Member is { } member)
        {
            try
            {
                using var limit = new CancellationTokenSource(Caller.CallTimeout, Clock);
                await member.ReadBarrierAsync(limit.Token).AsTask().WaitAsync(Caller.CallTimeout, Clock);
                return member.Cluster;
            }
            catch (Exception error) when (Caller.IsExpected(error))
            {
                // The linearizable read can fail although the member reports a leader: it may not know yet that the leader has
                // stepped down.
            }
        }

        return _machines.All(machine => machine.IsGone || machine.NeedsMemberList || machine is { IsUp: true, Member: not null })
            ? _machines.Where(machine => machine is { IsUp: true, Member: not null })
            .MaxBy(machine => machine.Member!.AppliedIndex)?.Member!.Cluster
            : null;
    }

    public bool IsCompacted(long revision) => revision < Compacted;

    public void Saw(string key, long revision) => _seen[key] = revision;

    /// <summary>
    /// Returns a revision for a transaction to compare the key with. Usually this is the revision at which a client last saw the
    /// key; sometimes it is 0.
    /// </summary>
    public long LastSeen(string key, Random random) => random.Next(5) == 0 ? 0 : _seen.GetValueOrDefault(key);

    /// <summary>Starts a background task. If it throws, the run fails.</summary>
    public async void Begin(Func<Task> activity)
    {
        try
        {
            await activity();
        }
        catch (Exception error)
        {
            Fail(error);
        }
    }

    public void Fail(Exception error) => Failure ??= error;

    /// <summary>Advances virtual time. Throws if a background task has failed.</summary>
    public void Run(TimeSpan time)
    {
        TimeSpan end = Scheduler.Now + time;
        while (Scheduler.Now < end && Failure is null)
        {
            Scheduler.RunUntil(Min(end, Scheduler.Now + TimeSpan.FromMilliseconds(50)));
        }

        if (Failure is not null)
        {
            throw new SimulationFailure(Failure.Message, Failure);
        }
    }

    /// <summary>Advances virtual time until a condition holds. Returns false after the timeout.</summary>
    public bool RunUntil(Func<bool> condition, TimeSpan atMost)
    {
        TimeSpan end = Scheduler.Now + atMost;
        while (!condition())
        {
            if (Scheduler.Now >= end)
            {
                return false;
            }

            Run(TimeSpan.FromMilliseconds(50));
        }

        return true;
    }

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
