using Quorate.EndToEnd.Tests.Processes;
using Quorate.Simulation.Histories.Coordination;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Faults of the link between a host and the switch.</summary>
internal static class LinkFaults
{
    /// <summary>Loses and delays packets. A queue before a narrow link causes the delay: many kernels lack netem.</summary>
    public static async Task DegradeAsync(Trial trial)
    {
        string rate = trial.Choose("rate", "200kbit", "1mbit");
        await RunAsync(trial.Victim, $"tc qdisc add dev eth0 root tbf rate {rate} burst 2k latency 500ms");
        await DropAsync(trial.Victim, $"numgen random mod 100 < {trial.Choose("percent lost", 1, 5, 20)}",
            () => trial.Jobs.ExerciseAsync(trial.Victim));
        await RunAsync(trial.Victim, "tc qdisc del dev eth0 root");
    }

    /// <summary>
    /// Large writes back up on a follower's narrow link. It learns that its waiters' locks are free only after their lease has
    /// ended, and learns of that end later still.
    /// </summary>
    public static async Task DelayFollowerAsync(Trial trial)
    {
        (Deployment deployment, LockLoad locks, Service follower) = (trial.Deployment, trial.Load.Locks, trial.Followers[0]);
        IRoute lagging = locks.RoutesTo(follower.Name)[0];
        QueuedCalls calls = await QueuedCalls.HoldAsync(locks, locks.RoutesTo(trial.Leader.Name)[0]);
        await deployment.Network.ThrottleAsync(follower.Host, "4mbit");
        await BackUpAsync();
        await calls.QueueAsync(lagging);
        await calls.ReleaseAsync();
        await BackUpAsync();
        await calls.EndWaiterAsync();
        await calls.NoteLagAsync(lagging);
        await calls.EndedAsync();
        await deployment.Network.ThrottleAsync(follower.Host, rate: null);

        Task BackUpAsync() => Task.WhenAll(Enumerable.Range(0, 4).Select(_ => deployment.RequireAsync("large write",
            trial.Leader.Name, deadline => trial.Leader.PutAsync("large", deadline, bytes: 150_000))));
    }

    /// <summary>A member keeps its clients, but misses so much that it needs a snapshot whose history is compacted.</summary>
    public static Task CutOffAsync(Trial trial) => DropAsync(trial.Victim, "tcp sport != 2379 tcp dport != 2379", async () =>
    {
        await Ballast.WriteAsync(trial.Deployment.Cluster.Members.First(member => member.Name != trial.Victim.Name), 1);
        await trial.Deployment.DeleteAsync(trial.Bystander, "ballast/");
        await trial.Load.CompactAsync(trial.Bystander);
    });

    /// <summary>As with a wrong MTU, heartbeats pass and larger entries do not.</summary>
    public static Task DropLargePacketsAsync(Trial trial) =>
        DropAsync(trial.Victim, "tcp sport != 2379 tcp dport != 2379 meta length > 1400", async () =>
        {
            Task stuck = trial.Leader.PutAsync("large", Connection.Within(1), bytes: 4000);
            await stuck.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await trial.Verdicts.RequireHonestAsync();
        });

    /// <summary>The cluster works, but would not survive the loss of its leader.</summary>
    public static Task SeparateFollowersAsync(Trial trial)
    {
        string pair = $"{{ {string.Join(", ", trial.Followers.Select(member => member.Host.Address))} }}";
        return DropAsync(trial.Followers[0], $"ip saddr {pair} ip daddr {pair}",
            () => trial.Verdicts.RequireToleranceAsync(isTolerant: false));
    }

    public static Task ResetConnectionsAsync(Service service) =>
        RunAsync(service, $"ss --kill --tcp --numeric state established not dst {service.Host.Address}");

    /// <param name="packets">A match of nft(8), for both directions.</param>
    private static async Task DropAsync(Service service, string packets, Func<Task> meanwhile)
    {
        await RunAsync(service, "nft -f -", $$"""
            table ip fault {
              chain received { type filter hook input priority 0; iifname eth0 {{packets}} drop; }
              chain sent { type filter hook output priority 0; oifname eth0 {{packets}} drop; }
            }

            """);
        await meanwhile();
        await RunAsync(service, "nft delete table ip fault");
    }

    private static Task<string> RunAsync(Service service, string command, string input = "") =>
        Command.OutputAsync("ip", ["netns", "exec", service.Host.NetworkNamespace!, .. command.Split(' ')], input);
}
