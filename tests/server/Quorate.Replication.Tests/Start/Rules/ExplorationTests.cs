using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Tests.Start.Rules;

/// <summary>Applies the rules for running to every order of events in a small world.</summary>
public sealed class ExplorationTests
{
    private const string TwoClusters = "two clusters serve";
    private const string TakesOver = "a refused member takes over";
    private const string Lingers = "a removed member keeps running";
    private const string StaysDown = "a cluster stays down without a cause";

    private static readonly (string Name, Action<SmallWorld> Happen)[] s_events =
    [
        .. Enumerable.Range(0, ModelHost.Count).SelectMany(host => new (string, Action<SmallWorld>)[]
        {
            ($"restore the first snapshot on {host}", world => world.Restore(host, isLatest: false)),
            ($"restore the latest snapshot on {host}", world => world.Restore(host, isLatest: true)),
            ($"recover {host}", world => world.Recover(host)),
            ($"wipe {host}", world => world.Hosts[host] = default),
            ($"{host} joins or replaces", world => world.Join(host)),
        }),
        .. Enumerable.Range(0, 8).Select(side =>
            ($"cut off {side:b4}", (Action<SmallWorld>)(world => world.CutOff = side))),
        ("stale address comes or goes", world => world.HasStaleAddress ^= true),
        ("power cut", world => world.CutPower()),
        ("power cut, and start in reverse", world =>
        {
            world.CutPower();
            world.Settle(isReversed: true);
        }),
    ];

    [Fact]
    public void Connected_hosts_serve_one_cluster_and_none_stays_down_without_a_cause()
    {
        string? fault = Explore(RivalClusterRules.Decide, TestSize.Of(5, 6));
        Assert.True(fault is null, fault);
    }

    [Fact]
    public void The_exploration_finds_an_old_cluster_that_ignores_its_recovery() =>
        Assert.StartsWith(TwoClusters, Explore((own, other, isCold) =>
            !isCold && new ClusterRelation(own, other) is { IsSameCluster: false, IsRecovery: true } ? RivalDecision.Run
                : RivalClusterRules.Decide(own, other, isCold), depth: 3));

    [Fact]
    public void The_exploration_finds_a_replaced_voter_that_never_exits() => Assert.StartsWith(Lingers,
        Explore((own, other, isCold) => RivalClusterRules.Decide(own, other with { HasRemovedAsker = false }, isCold), depth: 3));

    [Fact]
    public void The_exploration_finds_a_stranger_that_keeps_a_cluster_down() =>
        Assert.StartsWith(StaysDown, Explore((own, other, isCold) =>
            isCold && other.IsRebuilt && other.ClusterId != own.ClusterId ? RivalDecision.GiveWay
                : RivalClusterRules.Decide(own, other, isCold), depth: 3));

    [Fact]
    public void The_exploration_finds_a_cluster_of_one_that_forgets_its_refusal() => Assert.StartsWith(TakesOver,
        Explore((own, other, isCold) => RivalClusterRules.Decide(own, other, isCold) is var decision
            && decision == RivalDecision.GiveWay && own.IsAlone ? RivalDecision.Refuse : decision, depth: 1));

    /// <summary>Returns a broken promise with the shortest sequence of events that leads to it; null if there is none.</summary>
    private static string? Explore(Func<HostState, HostState, bool, RivalDecision> rules, int depth)
    {
        var first = new SmallWorld(rules);
        var seen = new[] { first.State }.ToHashSet();
        var pending = new Queue<(SmallWorld World, string[] Events)>([(first, [])]);
        while (pending.TryDequeue(out var before))
        {
            foreach ((string name, Action<SmallWorld> happen) in s_events)
            {
                SmallWorld world = before.World.Copy();
                happen(world);
                world.Settle();
                if (!seen.Add(world.State))
                {
                    continue;
                }

                string[] events = [.. before.Events, name];
                if ((CheckHealing(world, isTogether: false) ?? CheckHealing(world, true) ?? CheckRepair(world)
                    ?? CheckOutage(world)) is { } fault)
                {
                    return $"{fault}\nafter: {string.Join("; ", events)}\n{world}";
                }

                if (events.Length < depth)
                {
                    pending.Enqueue((world, events));
                }
            }
        }

        TestContext.Current.TestOutputHelper!.WriteLine($"{seen.Count} states");
        return null;
    }

    private static string? CheckHealing(SmallWorld divided, bool isTogether)
    {
        SmallWorld world = divided.Copy();
        (world.CutOff, world.HasStaleAddress) = (0, false);
        if (isTogether)
        {
            world.LookTogether();
        }

        world.Settle();
        ModelHost[] before = divided.Serving, after = world.Serving;
        string? fault = after switch
        {
            // The manual states this limit: a second restore in a row does not know the first cluster, so if a partition has let
            // both start, they only warn.
            [_, _, ..] when divided.Hosts.Where(each => each.IsReady).DistinctBy(each => each.Lineage).Count() < 2
                || after.Count(each => each.Restores < 2) > 1 => TwoClusters,

            // Members stop for a recovery at a peer's address even while it has no quorum.
            [] when before.Length > 0
                && !world.Hosts.Any(each => each is { IsRunning: true, Lineage.Origin: LineageOrigin.Recovered }) =>
                "all clusters stop each other",
            [var only] when world.Hosts.Any(each => each.IsRunning && each.Lineage == only.Lineage && only.HasRemoved(each)) =>
                Lingers,
            _ => null,
        };
        bool stopsProduction = before.Any(production => production.Voters > 1
            && divided.Hosts.All(each => each.Id == 0 || each.Lineage == production.Lineage
                || each is { Voters: 1, Lineage.Origin: LineageOrigin.Restored })
            && after.All(each => each.Lineage != production.Lineage));
        fault ??= stopsProduction ? "a rehearsal stops production" : null;
        return fault is null ? null : $"{fault}\n{world}";
    }

    /// <summary>The hosts of the only serving cluster lose power, and return one by one. No other cluster may serve.</summary>
    private static string? CheckOutage(SmallWorld before)
    {
        // The manual states the limit of two restores in a row.
        if (before is not { CutOff: 0, Serving: [var only] } || before.Hosts.Any(each => each.Restores > 1))
        {
            return null;
        }

        SmallWorld world = before.Copy();
        world.CutPower();
        world.Off = world.Hosts.Index().Where(each => each.Item.Lineage == only.Lineage).Sum(each => 1 << each.Index);
        for (; world.Off != 0; world.Off &= world.Off - 1)
        {
            world.Settle();
            if (world.Serving.Any(each => each.Lineage != only.Lineage))
            {
                return $"{TakesOver}\n{world}";
            }
        }

        return null;
    }

    /// <summary>Whichever cluster the operator keeps, it must start once the other hosts are empty, if it has a quorum.</summary>
    private static string? CheckRepair(SmallWorld broken)
    {
        foreach (ModelHost kept in broken.Hosts.Where(each => each.Id != 0)
            .OrderByDescending(each => each.Members | each.Removed).DistinctBy(each => (each.ClusterId, each.Lineage)))
        {
            SmallWorld world = broken.Copy();
            foreach (ref ModelHost host in world.Hosts.AsSpan())
            {
                host = (host.ClusterId, host.Lineage) == (kept.ClusterId, kept.Lineage) && !kept.HasRemoved(host)
                    ? host.Stopped : default;
            }

            // As the manual says, a cluster of one does not start beside any other.
            (world.CutOff, world.HasStaleAddress) = (0, broken.HasStaleAddress && kept.Voters > 1);
            world.Settle();
            if (2 * world.Hosts.Count(each => each.Id != 0) > kept.Voters && world.Serving.Length == 0)
            {
                return $"{StaysDown}\n{world}";
            }
        }

        return null;
    }
}
