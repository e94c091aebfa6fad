using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;

namespace Quorate.Simulation.Runs;

/// <summary>Checks how soon the cluster accepts writes after its faults have ended.</summary>
internal sealed partial class SimulatedRun
{
    private const int MaxFailedElections = 8;

    private TimeSpan ElectionTimeout => _cluster.Settings.ElectionTimeout;

    private TimeSpan Now => _cluster.Scheduler.Now;

    /// <summary>
    /// A write must succeed within five election timeouts. Elections fail by chance, so each further term adds the longest
    /// timeout. The time starts anew after a removal, which may be the leader's, while the quorum waits for the operator to start
    /// a voter, and while the alarm of a full disk lasts.
    /// </summary>
    /// <param name="mayHaveSlowVotes">Whether members may still be in a timeout that slow votes have rightly stretched.</param>
    private void ExpectPromptRecovery(bool mayHaveSlowVotes)
    {
        var client = new KeyClient(_cluster, 2000 + _lastClients++, new Random(_random.Next()));
        List<Task<bool>> writes = [];
        TimeSpan since = Now, end = Now + s_convergenceTimeout;
        ulong firstTerm = _cluster.Machines.Max(machine => machine.Core?.Term ?? 0);
        double longest = 2;
        int removed = 0;
        do
        {
            Machine[] up = [.. _cluster.Machines.Where(machine => machine is { IsUp: true, IsWiped: false, Member: not null })];
            bool hasQuorum = up.Length > 0 && up.Select(machine => machine.Core!.ConfState.Voters).All(voters =>
                voters.Count == 0 || up.Count(machine => voters.Contains(machine.Id!.Value)) > voters.Count / 2);
            int removedNow = up.Select(machine => machine.Member!.Cluster.Removed.Count).Append(removed).Max();
            since = hasQuorum && removedNow == removed && up.All(machine => machine.Member!.Alarms.Count == 0) ? since : Now;
            removed = removedNow;
            foreach (Machine machine in mayHaveSlowVotes ? up : [])
            {
                longest = Math.Max(longest, (double)machine.Core!.StretchedTimeout / machine.Member!.Options.ElectionTicks);
            }

            long terms = (long)_cluster.Machines.Max(machine => machine.Core?.Term ?? 0) - (long)firstTerm;
            double allowed = 1 + (longest * (2 + Math.Clamp(terms - 1, 0, MaxFailedElections)));
            Truth.Expect(Now - since <= OnSlowestClock(allowed * ElectionTimeout) && Now < end,
                $"no write succeeds within {allowed:f0} election timeouts after the faults: {string.Join("; ", up.ToList())}");
            writes.AddRange(up.Where(machine => machine is { IsServing: true, Member.LeaderId: not 0 })
                .Select(machine => client.WriteAsync(machine.Member!)));
        }
        while (!_cluster.RunUntil(() => writes.Exists(write => write.IsCompleted && write.Result), ElectionTimeout / 5));
    }

    /// <summary>An outage parts all members and stalls their disks during a write, as with network storage.</summary>
    private void InterruptNetworkAndStorage(Machine[] members, Machine leader)
    {
        _cluster.Trace.Mark(-1, "network and storage fail", "!");
        TimeSpan outage = (4 + (4 * _random.NextDouble())) * ElectionTimeout;
        Array.ForEach(members, machine => machine.Hold("log-writer", outage));
        BeginWrite(leader);
        Array.ForEach(members, machine => _cluster.Network.Hang(machine.Number));
        _cluster.Run(outage + (_random.NextDouble() * ElectionTimeout));
        EndFaults();
        ExpectPromptRecovery(mayHaveSlowVotes: false);
    }

    /// <summary>Starts a write, and lets its entry reach the followers.</summary>
    private void BeginWrite(Machine leader)
    {
        var client = new KeyClient(_cluster, 2000 + _lastClients++, new Random(_random.Next()));
        leader.Do(() => _ = client.WriteAsync(leader.Member!));
        _cluster.Run(TimeSpan.FromMilliseconds(10));
    }

    private TimeSpan OnSlowestClock(TimeSpan time) => time / (1 - _cluster.Settings.ClockDrift);
}
