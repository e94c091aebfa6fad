using Quorate.Client.Simulation.Core;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// One simulation run in which all hosts have --voters and --replace-dead-after. Hosts are drained, destroyed and created, and
/// zones fail. In the end, the cluster must have its voters again, with every acknowledged write.
/// </summary>
internal sealed class SpareRun : IRun
{
    private const int MaxInterruptions = 3;

    /// <summary>It must be well above the time that a replacement takes anyway, or one that comes too early would pass.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(12);

    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(240);

    private readonly Random _random;
    private readonly Site _site;
    private readonly MembershipRules _members;
    private readonly SpareRules _rules;
    private readonly Writes _writes;
    private int _created;
    private int _destroyed;
    private int _interruptions;

    /// <inheritdoc cref="JoiningRun(int, TextWriter)"/>
    public SpareRun(int seed, TextWriter? lines)
    {
        World = new World(seed, lines);
        _random = World.NewRandom();
        _site = new Site(World) { Voters = _random.Pick(3, 3, 3, 5), UsesCommonUrl = true };
        _members = new MembershipRules(_site);
        _rules = new SpareRules(_site, _members);
        _writes = new Writes(_site);
    }

    public World World { get; }

    public IEnumerable<(string What, int Count)> Counts => _site.Counts.Select(pair => (pair.Key, pair.Value));

    private Machine[] Voters => [.. _site.Hosts.Where(_members.IsVoter)];

    private bool IsWhole => Voters.Count(host => host.IsServing && host.Member!.LeaderId != 0) == _site.Voters
        && _members.View!.Members.Count == _site.Voters;

    public async Task RunAsync()
    {
        int first = _site.Voters + _random.Next(3);
        for (; _created < first; _created++)
        {
            _site.AddHost();
        }

        bool isAged = _site.Etcd.MaybeAge([.. _site.Hosts.Take(_site.Voters)], _site.NameOf);
        _site.Hosts.ToList().ForEach(_site.Start);
        await RunForAsync(s_tick);
        Founder? founder = _site.Hosts[0].Joiner?.Founder;
        Task founding = isAged ? Task.CompletedTask : founder!.FoundAsync(founder.Describe().Run, first);
        await AwaitAsync(() => founding.IsCompletedSuccessfully && IsWhole, "no cluster is founded");

        World.HasFaults = true;
        _site.Stepped += Interrupt;
        _writes.Begin("writer");
        for (int faults = _random.Next(1, 4); faults > 0; faults--)
        {
            await StrikeAsync(_random.Pick(Voters), _random.Seconds(1, 2 * Patience.TotalSeconds));
            await RunForAsync(_random.Seconds(0, _random.Pick(1, 10)));
        }

        World.HasFaults = false;
        await AwaitAsync(HasHealed, "after the faults, the cluster does not get its voters back");
        _writes.Stop();
        await AwaitAsync(() => HasHealed() && Voters.All(host => _writes.FindLost(host) is null),
            "an acknowledged write is lost");
    }

    public void Dispose() => _site.Etcd.Stop();

    private async Task StrikeAsync(Machine voter, TimeSpan time)
    {
        int fault = _random.Next(12);
        World.Write("nemesis", $"fault {fault} at {voter.Name} for {time}");
        switch (fault)
        {
            case 0 or 1 when IsWhole:
                Destroy(voter);
                break;
            case 2:
                // The whole cluster is down or divided, and one voter returns a little later. It may also have left earlier.
                if (_random.Chance(0.5))
                {
                    voter.Crash(CrashLoss.None);
                    await RunForAsync(_random.Seconds(0.2, 2));
                }

                bool isDivided = _random.Chance(0.6);
                Array.ForEach(Voters, isDivided ? Isolate : host => host.Crash(CrashLoss.None));
                await RunForAsync(Patience + time);
                _site.Cluster.Network.HealAll();
                Isolate(voter);
                Array.ForEach(Voters, host => host.StartIfDown());
                await RunForAsync(_random.Seconds(3, Patience.TotalSeconds));
                break;
            case 3:
                for (int flaps = 0; flaps < 4; flaps++)
                {
                    Isolate(voter);
                    await RunForAsync(time / 4);
                    _site.Cluster.Network.HealAll();
                    await RunForAsync(3 * s_tick);
                }

                break;
            case 4:
                Isolate(_random.Pick(_site.Hosts));
                await RunForAsync(time);
                break;
            case 5:
                voter.Pause(time);
                break;
            case 6 or 7 when IsWhole:
                // An instance refresh, of one or two hosts at a time.
                Machine[] batch = [.. new[] { voter, _random.Pick(_site.Hosts) }.Take(_random.Pick(1, 1, 2)).Distinct()];
                Array.ForEach(batch, _ => Create());
                await DrainAsync(batch, 2 * Patience, host => Destroy(host, isReplaced: false));
                break;
            case 8 when IsWhole:
                // The group shrinks by any host, or all its hosts reboot.
                bool reboots = _random.Chance(0.4);
                Machine[] ending = reboots ? [.. _site.Hosts] : [_random.Pick(_site.Hosts)];
                await DrainAsync(ending, time / 2, reboots ? host => Restart(host, time / 2) : host => Destroy(host, false));
                break;
            case 9:
                _site.Count("zone outages");
                Machine[] zone = [.. _site.Hosts.Where(host => host.Number % 3 == voter.Number % 3)];
                Array.ForEach(zone, host => Cut(host, _site.Etcd.Machines.Except(zone)));
                await RunForAsync(time + (Patience / 2));
                break;
            default:
                Restart(voter, time + _random.Pick(TimeSpan.Zero, Patience));
                break;
        }

        _site.Cluster.Network.HealAll();
    }

    /// <summary>Does what "member drain" does for each host, and ends each as soon as it may. The rest reboot.</summary>
    private async Task DrainAsync(Machine[] hosts, TimeSpan limit, Action<Machine> end)
    {
        _site.Leaving.UnionWith(hosts);
        var calls = hosts.ToDictionary(host => host, _ => new List<Task<DrainResponse>>());
        bool Heard(Machine host, Func<DrainResponse, bool> says) =>
            calls[host].Exists(call => call.IsCompletedSuccessfully && says(call.Result));
        for (int ticks = 0; calls.Count > 0 && ticks * s_tick < limit; ticks++)
        {
            foreach (Machine host in hosts.Where(calls.ContainsKey))
            {
                if (Heard(host, response => response.Outcome == DrainResponse.Types.Outcome.Done))
                {
                    _site.Count("hosts drained");
                    World.Expect(!_members.IsVoter(host), "a drain returns while its host votes", host.Name);
                    calls.Remove(host);
                    end(host);
                }
                else if (ticks % 5 == 0)
                {
                    var request = new DrainRequest { Name = _site.NameOf(host), WasKnown = Heard(host, each => each.IsKnown) };
                    calls[host].AddRange(Voters.Where(each => each is { IsServing: true, IsPaused: false })
                        .Select(each => each.Member!.DrainAsync(request)));
                }
            }

            await RunForAsync(s_tick);
        }

        hosts.Where(host => !host.IsGone && host.IsUp).ToList().ForEach(host => Restart(host, _random.Seconds(0.2, 2)));
    }

    /// <summary>Strikes while a spare is taking a place.</summary>
    private void Interrupt(Machine spare, Machine callee, string request)
    {
        if (request == JoinNetwork.Offer && _members.MemberAt(spare) is not null && _random.Chance(0.25)
            && _interruptions++ < MaxInterruptions)
        {
            _site.Count("faults at a step");
            World.Scheduler.After(_random.Seconds(0, 0.05), _random.Pick<Action>(
                () => Destroy(spare),
                () => Restart(_random.Pick(spare, callee), _random.Seconds(0, 10)),
                () => Array.ForEach(Voters, host => host.StartIfDown())));
        }
    }

    /// <summary>Returns whether the cluster is whole. Replaced voters must have become spares by themselves.</summary>
    /// <remarks>The learner of a destroyed spare stays until another spare needs its place.</remarks>
    private bool HasHealed() => Voters.Count(host => host.IsServing) == _site.Voters && _members.Voters.Count == _site.Voters
        && _site.Hosts.Except(Voters).All(host => host.Id is null);

    private void Create()
    {
        if (_created++ < _site.Etcd.Machines.Count)
        {
            _site.Start(_site.AddHost());
        }
    }

    private void Destroy(Machine host, bool isReplaced = true)
    {
        if (!host.IsGone && _members.KeepsQuorumWithout(host) && ++_destroyed <= _site.Etcd.Machines.Count - _site.Voters)
        {
            _site.Count("hosts destroyed");
            _members.LoseDataOf(host);
            host.Retire();
            if (isReplaced || _site.Hosts.Count < _site.Voters)
            {
                World.Scheduler.After(_random.Seconds(0, 10), Create);
            }
        }
    }

    private void Restart(Machine host, TimeSpan after)
    {
        host.Crash(_random.Pick(Enum.GetValues<CrashLoss>()));
        World.Scheduler.After(after, host.StartIfDown);
    }

    private void Isolate(Machine host) => Cut(host, _site.Etcd.Machines.Where(other => other != host));

    private void Cut(Machine host, IEnumerable<Machine> others)
    {
        foreach (Machine other in others)
        {
            _site.Cluster.Network.CutBothWays(host.Number, other.Number);
        }
    }

    private Task RunForAsync(TimeSpan time)
    {
        TimeSpan end = World.Now + time;
        return AwaitAsync(() => World.Now >= end, "time stands still");
    }

    private async Task AwaitAsync(Func<bool> condition, string rule)
    {
        for (TimeSpan end = World.Now + s_limit; !condition(); _rules.Sample())
        {
            World.Report(World.Now < end ? null : new Finding(rule, string.Join("; ", _site.Hosts)));
            World.Report(_site.Cluster.Failure is { } failure ? new Finding("a member fails", failure.ToString()) : null);
            await World.RunAsync(s_tick);
        }
    }
}
