using Quorate.Server.Membership;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Histories;
using Quorate.Simulation.Network;
using Quorate.Simulation.Reporting;
using Quorate.Simulation.Time;

namespace Quorate.Simulation.Cluster;

/// <summary>A whole cluster with its clients, in one thread and under virtual time.</summary>
public sealed class ClusterOfMachines
{
    private readonly List<Machine> _machines = [];
    private readonly Dictionary<string, long> _seen = [];

    /// <summary>
    /// Ids of those whose address somebody else has now: members that have not heard of it may still name them.
    /// </summary>
    private readonly HashSet<ulong?> _formerMembers = [];

    public ClusterOfMachines(Settings settings, Random random, TextWriter? trace, Timeline? timeline = null)
    {
        Settings = settings;
        Random = random;
        Scheduler = new Scheduler();
        Clock = new VirtualClock(Scheduler, 1, TimeSpan.Zero);
        Truth = new Truth(Scheduler);
        Trace = new Trace(Scheduler, trace, timeline);
        Network = new SimulatedNetwork(Scheduler, new Random(random.Next()), timeline);
        Invariants = new Invariants(this);
    }

    public Settings Settings { get; }

    public Random Random { get; }

    public Scheduler Scheduler { get; }

    /// <summary>Of the clients.</summary>
    public VirtualClock Clock { get; }

    public SimulatedNetwork Network { get; }

    public Truth Truth { get; }

    public Trace Trace { get; }

    public Invariants Invariants { get; }

    /// <summary>Called when the disk of a machine is damaged beyond use.</summary>
    public Action<Machine>? Lost { get; set; }

    /// <summary>All that ever were, in the order of their numbers.</summary>
    public IReadOnlyList<Machine> Machines => _machines;

    public List<Operation> Operations { get; } = [];

    public List<LeaseHistory> Leases { get; } = [];

    public long Answered { get; set; }

    public long Unanswered { get; set; }

    /// <summary>Clients begin nothing new.</summary>
    public bool IsEnding { get; set; }

    public bool HasEnded { get; set; }

    /// <summary>The highest revision that was compacted, or may have been.</summary>
    public long Compacted { get; set; }

    /// <summary>What went wrong outside of a call of the scheduler, in a client's or a member's task.</summary>
    public Exception? Failure { get; private set; }

    /// <param name="reusesAddress">
    /// A machine that has the address of a removed one, if there is one; others may not have heard of that yet.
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
    /// Starts machines that are members without having been started: whoever added them was not told that it worked, and asks who
    /// is there.
    /// </summary>
    public async Task StartForgottenAsync()
    {
        while (!HasEnded)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), Clock);
            if (_machines.Any(machine => machine.IsForgotten) && await AskWhoIsThereAsync() is { } view)
            {
                foreach (Machine machine in _machines.Where(machine => machine.IsForgotten).ToArray())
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
    /// The members as a majority knows them. If there is none, because it takes the forgotten ones to have one, all others tell
    /// what they know.
    /// </summary>
    private async Task<ClusterView?> AskWhoIsThereAsync()
    {
        if (_machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.LeaderId != 0)?.Member is { } member)
        {
            try
            {
                using var limit = new CancellationTokenSource(Caller.Patience, Clock);
                await member.ReadBarrierAsync(limit.Token).AsTask().WaitAsync(Caller.Patience, Clock);
                return member.Cluster;
            }
            catch (Exception error) when (Caller.IsExpected(error))
            {
                // A learner continues to name a leader that is none any more.
            }
        }

        return _machines.All(machine => machine.IsGone || machine.IsForgotten || machine is { IsUp: true, Member: not null })
            ? _machines.Where(machine => machine is { IsUp: true, Member: not null })
            .MaxBy(machine => machine.Member!.AppliedIndex)?.Member!.Cluster
            : null;
    }

    public bool IsCompacted(long revision) => revision < Compacted;

    public void Saw(string key, long revision) => _seen[key] = revision;

    /// <summary>A revision to compare a key with: mostly the newest that a client knows.</summary>
    public long LastSeen(string key, Random random) => random.Next(5) == 0 ? 0 : _seen.GetValueOrDefault(key);

    /// <summary>Lets an activity continue by itself; its failure is that of the run.</summary>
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

    /// <summary>Goes on for a while; throws what went wrong.</summary>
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

    /// <summary>Goes on until something holds; false if it does not after a time.</summary>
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
