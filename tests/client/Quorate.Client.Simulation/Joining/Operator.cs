using Quorate.Client.Members;
using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Network;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// Simulates a human operator who follows the documentation to create the cluster, add hosts, and replace and remove members.
/// </summary>
internal sealed class Operator(Site site, MembershipRules rules, JoiningNemesis nemesis)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(40);

    private readonly Random _random = site.World.NewRandom();
    private readonly ClientNetwork _network = new(site.World, site.Plan, site.Etcd);

    /// <summary>Describes what the simulated operator is doing; null once all planned membership changes are done.</summary>
    public string? Activity { get; private set; } = "founding";

    private World World => site.World;

    public async Task RunAsync(CancellationToken stop)
    {
        foreach (Machine _ in site.Founders)
        {
            site.AddHost();
        }

        // Founding needs seeds too. If the hosts have data, they must refuse the requests below.
        if (_random.Chance(0.75))
        {
            site.Etcd.MaybeAge(site.Founders, site.NameOf);
        }

        foreach (Machine founder in site.Founders)
        {
            World.Scheduler.After(_random.Seconds(0, 1), () => site.Start(founder));
        }

        while (rules.View is null)
        {
            RequestFounding();
            await World.SleepAsync(_random.Seconds(0, _random.Pick(0.002, 0.5)), stop);
        }

        for (int again = _random.Next(10); again > 0; again--)
        {
            World.Scheduler.After(site.Plan.Duration * _random.NextDouble(), RequestFounding);
        }

        for (int more = site.Founders.Count > 3 ? 0 : _random.Pick(0, 0, 1, 2); more > 0; more--)
        {
            World.Scheduler.After(_random.Seconds(0, _random.Pick(0.01, 8)), () => site.Start(site.AddHost()));
        }

        for (int tasks = _random.Pick(0, 1, 1, 2); tasks > 0 && !nemesis.HasEnded; tasks--)
        {
            // In 60% of the cases, first wait until all initial members are voters. Without the wait, the cluster may still have
            // only one voter, and the last voter cannot be removed.
            for (bool waits = _random.Chance(0.6); waits && !nemesis.HasEnded && rules.Voters.Count < site.Founders.Count;)
            {
                await World.SleepAsync(s_pause, stop);
            }

            await World.SleepAsync(_random.Seconds(0, 3), stop);
            if (site.Hosts.Where(rules.IsVoter).ToArray() is { Length: > 0 } voters)
            {
                Machine old = _random.Pick(voters);
                await (_random.Chance(0.2) && voters.Length > 1 ? RemoveAsync(old, stop) : ReplaceAsync(old, stop));
            }
        }

        Activity = null;

        // A new member cannot join if all hosts in its --join flag have left the cluster. The member logs this problem, and the
        // operator restarts it with an updated --join flag.
        while (true)
        {
            await World.SleepAsync(s_patience, stop);
            foreach (Machine host in site.Hosts.Where(host => host.Id is null && site.HasOutdatedList(host)))
            {
                site.Count("corrected flags");
                host.Crash(CrashLoss.None);
                host.StartIfDown();
            }
        }
    }

    /// <summary>Returns what <c>etcdctl member status</c> shows; null if it fails.</summary>
    public async Task<ClusterVerdict?> GetVerdictAsync(CancellationToken stop)
    {
        ClusterVerdict? verdict = null;
        await CommandAsync(async client => verdict = await client.GetVerdictAsync(stop), stop);
        return verdict;
    }

    /// <summary>
    /// Asks a random initial member to create the cluster. Unlike <c>etcdctl cluster init</c>, this method does not check the
    /// state of the members first, so the member itself must reject an unsafe request.
    /// </summary>
    private void RequestFounding()
    {
        Machine machine = _random.Pick(site.Founders);
        if (site.MayFound && machine is { IsUp: true, Joiner.Founder: { } founder })
        {
            // The "cluster init" request counts as pending until the member has answered or crashed. The loop below sleeps at
            // least once, which gives the member time to initialize its data directory.
            int incarnation = machine.Incarnation;
            site.OpenFoundings++;
            Task request = founder.FoundAsync(founder.Describe().Run, site.UsesCommonUrl ? site.Hosts.Count : 0);
            World.Begin("operator", async () =>
            {
                do
                {
                    await World.SleepAsync(s_pause);
                }
                while (!request.IsCompleted && incarnation == machine.Incarnation);
                site.OpenFoundings--;
            });
        }
    }

    private async Task RemoveAsync(Machine old, CancellationToken stop)
    {
        Begin($"removing {old.Name}", old);
        ulong id = old.Id!.Value;
        rules.AllowRemoval(id, () => true);
        while (!rules.View!.Removed.Contains(id))
        {
            await CommandAsync(client => client.RemoveMemberAsync(id, stop), stop);

            // Give up if only one voter is left and all hosts are due for removal. The cluster never removes its last voter.
            if (site.Hosts.Count(rules.IsVoter) == 1 && !site.Staying.Any())
            {
                return;
            }
        }

        site.Count("removals");
    }

    private async Task ReplaceAsync(Machine old, CancellationToken stop)
    {
        bool isDead = _random.Chance(0.5) && nemesis.TryDestroy(old);
        bool keepsName = _random.Chance(0.7), givesUrl = (keepsName && !isDead) || _random.Chance(0.5);
        Machine successor = site.AddHost(keepsName ? site.NameOf(old) : null);
        Begin($"replacing {(isDead ? "dead" : "live")} {old.Name} by {successor.Name}, name {keepsName}, URL {givesUrl}", old);
        ulong id = old.Id!.Value;

        // The old member may be removed once the new member is a voter. An earlier removal is allowed only if a fault may have
        // made the old member look dead to its peers.
        TimeSpan start = World.Now;
        bool hasSuccessor = false;
        rules.AllowRemoval(id, () => hasSuccessor || nemesis.WasDisturbedSince(old, start));
        site.Cluster.Invariants.Checked += (_, _) => hasSuccessor |= rules.IsVoter(successor);
        if (_random.Chance(0.3))
        {
            site.Start(successor);
        }

        var progress = new Reports(report =>
        {
            World.Write("replace", report.Text);
            if (report.Step == MemberChangeStep.WaitingForStart && !successor.UsesJoin)
            {
                World.Scheduler.After(_random.Seconds(0, 2), () => site.Start(successor));
            }
        });
        var replacement = new MemberReplacement(_random.Chance(0.7) ? site.NameOf(old) : $"{id:x}")
        {
            NewName = site.NameOf(successor),
            NewPeerUrls = givesUrl ? [successor.Url] : [],
        };
        while (!rules.View!.Removed.Contains(id) || !hasSuccessor)
        {
            using var limit = new CancellationTokenSource(nemesis.TimeUntilInterruption(), World.Clock);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, stop);
            try
            {
                await CommandAsync(client => client.ReplaceMemberAsync(replacement, progress, either.Token), stop);
            }
            catch (ArgumentException refusal)
            {
                // After an interrupted replacement, the old and the new member can have the same name. The client then refuses to
                // replace a member by name. Its error message asks for the member id, or says which command to run next.
                World.Write("replace", $"refuses: {refusal.Message}");
                replacement = replacement with { Member = $"{id:x}" };
                if (refusal.Message.Contains("start the new member with --join", StringComparison.Ordinal) && !successor.UsesJoin)
                {
                    site.Start(successor);
                }

                await (refusal.Message.EndsWith($"etcdctl member remove {id:x}", StringComparison.Ordinal)
                    ? CommandAsync(client => client.RemoveMemberAsync(id, stop), stop)
                    : World.SleepAsync(s_pause, stop));
            }
        }

        site.Count(isDead ? "dead members replaced" : "live members replaced");
    }

    private void Begin(string activity, Machine leaving)
    {
        World.Write("operator", Activity = activity);
        site.Leaving.Add(leaving);
    }

    /// <summary>Runs an operator's command with a new client, as etcdctl does. The command may fail or be interrupted.</summary>
    private async Task CommandAsync(Func<EtcdClient, Task> command, CancellationToken stop)
    {
        try
        {
            await using var client = new EtcdClient(_network.Connect("operator") with
            {
                Endpoints = [.. site.Hosts.Select(host => host.ClientUrl)],
                CallTimeout = TimeSpan.FromSeconds(_random.Pick(2, 5)),
            });
            await command(client);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            World.Write("operator", $"the command ends: {error.Message}");
        }

        await World.SleepAsync(s_pause, stop);
    }

    /// <summary>Unlike <see cref="Progress{T}"/>, this class calls its handler synchronously.</summary>
    private sealed class Reports(Action<MemberChangeProgress> report) : IProgress<MemberChangeProgress>
    {
        public void Report(MemberChangeProgress value) => report(value);
    }
}
