using Quorate.Client.Simulation.Core;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Client.Simulation.Joining;

/// <summary>Plans restores and recoveries from the manual, but repeats steps, skips hosts and swaps steps.</summary>
/// <param name="usesJoin">If false, the hosts have etcd's bootstrap flags, and each of them needs the restore.</param>
internal sealed class CarelessOperator(Site site, bool usesJoin, Random random)
{
    /// <summary>Whether all restores give the same ids, as those of etcd's tool and of Quorate 0.4.0 do.</summary>
    private readonly bool _repeatsIds = random.Chance(0.5);

    /// <summary>The hosts that the operator has stopped. A service manager restarts the others when they exit.</summary>
    public HashSet<Machine> Stopped { get; } = [];

    /// <param name="source">The host that is sure to get the wanted data.</param>
    public List<Action> Plan(Machine source, byte[] snapshot)
    {
        bool recovers = usesJoin && random.Chance(0.35);
        double skips = random.Pick(0, 0.3, 1), repeats = random.Pick(0, 0.4);
        Machine[] hosts = [.. site.Hosts];
        List<Action> steps = [];
        random.Shuffle(hosts);
        foreach (Machine host in hosts)
        {
            if (host == source || random.Chance(repeats))
            {
                steps.Add(recovers ? () => Recover(host) : () => Restore(host, snapshot));
            }
            else if (!random.Chance(skips))
            {
                steps.Add(() => Empty(host));
            }
            else if (random.Chance(0.5))
            {
                steps.Add(() => Stop(host));
            }
        }

        random.Shuffle(hosts);
        steps.AddRange(hosts.Select(host => (Action)(() => Start(host))));
        for (int swaps = random.Next(3); swaps > 0; swaps--)
        {
            int one = random.Next(steps.Count), other = random.Next(steps.Count);
            (steps[one], steps[other]) = (steps[other], steps[one]);
        }

        site.Count(recovers ? "careless recoveries" : "careless restores");
        return [.. steps, StartAll];
    }

    public void StartAll() => site.Hosts.ToList().ForEach(Start);

    public void Empty(Machine host)
    {
        Stop(host);
        host.LoseDisk();
    }

    public void Restore(Machine host, byte[] snapshot)
    {
        Empty(host);
        site.World.Write("operator", $"restores {host.Name}");
        if (usesJoin)
        {
            // The URL of an unused machine stands for the placeholder on localhost.
            host.Restore(snapshot, [site.Etcd.Machines[^1]], token: _repeatsIds ? "default" : $"{random.Next()}");
        }
        else
        {
            host.Restore(snapshot, site.Hosts);
        }
    }

    public void Recover(Machine host)
    {
        Stop(host);
        site.World.Write("operator", $"recovers {host.Name}");
        host.ForcesNewCluster = true;
        host.KeepsForceFlag = random.Chance(0.7);
        host.RefusedForceFlag = () => site.Count("refused force flags");
    }

    public void Stop(Machine host)
    {
        Stopped.Add(host);
        host.Crash(CrashLoss.None);
    }

    public void Start(Machine host)
    {
        Stopped.Remove(host);
        host.StartIfDown();
    }
}
