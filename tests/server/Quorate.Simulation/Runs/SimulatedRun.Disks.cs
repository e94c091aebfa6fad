using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Disk faults injected at the end of a run: all disks are slow, the leader stops applying entries, or a member loses its disk.
/// </summary>
internal sealed partial class SimulatedRun
{
    private static readonly TimeSpan s_untilHealed = TimeSpan.FromHours(1);

    private void BreakDisks(Machine[] members, Machine leader)
    {
        switch (_random.Next(4))
        {
            case 0:
                SlowAllDisks(members, leader);
                break;
            case 1:
                StopApplier(members, leader);
                break;
            case 2:
                InterruptNetworkAndStorage(members, leader);
                break;
            default:
                WipeMember(members[_random.Next(members.Length)]);
                break;
        }

        EndFaults();
        CheckConvergence();
    }

    /// <summary>
    /// Makes every fsync take longer than the election timeout. Checks that this causes no leader change, that writes succeed,
    /// and that a new leader is still elected if the leader crashes.
    /// </summary>
    private void SlowAllDisks(Machine[] members, Machine leader)
    {
        TimeSpan sync = (1.2 + _random.NextDouble()) * _cluster.Settings.ElectionTimeout;
        _cluster.Trace.Mark(-1, $"each sync takes {sync.TotalSeconds:f1} s", "!");
        foreach (Machine machine in members)
        {
            machine.SlowDisk(0.9 * sync, 1.1 * sync, s_untilHealed);
        }

        ulong term = leader.Member!.Term;
        for (int count = 0; count < 5; count++)
        {
            ExpectWrite(members, 8 * sync, "all disks are slow");
            Truth.Expect(members.All(each => each.Member!.Report is { IsCommitStalled: false, IsApplyStalled: false }),
                "a slow member counts as stalled");
        }

        ExpectToStay(leader.Id!.Value, term, "slow disks on all members");
        leader.StaysDown = true;
        leader.Crash(CrashLoss.None);

        // A write would prove nothing: one that the old leader has committed may still get its response.
        Truth.Expect(_cluster.RunUntil(() => members.Any(machine => machine.IsUp && machine.Member!.Leases.IsPrimary), 60 * sync),
            "no new leader commits an entry while all disks are slow");
    }

    /// <summary>A leader that applies no entries cannot expire leases, so another member must take over.</summary>
    private void StopApplier(Machine[] members, Machine leader)
    {
        _cluster.Trace.Mark(leader.Number, "the leader applies nothing", "!");
        leader.Hold("applier", s_untilHealed);
        TimeSpan bound = (12 * _cluster.Settings.ElectionTimeout) + TimeSpan.FromSeconds(2);
        Machine[] others = [.. members.Where(machine => machine != leader)];
        ExpectWrite(others, bound, "the leader applies nothing");
        Truth.Expect(_cluster.RunUntil(() => others.Any(machine => machine.Member!.IsLeader), bound),
            "a leader that applies nothing keeps leading");
    }

    /// <summary>Erases a member's disk. Once the restarted member reaches its peers, it must shut itself down.</summary>
    /// <remarks>
    /// In a restored cluster, it can only reach those of its --initial-cluster, because the others see a foreign lineage and
    /// send it nothing. If those were all replaced, it must stay without a leader instead.
    /// </remarks>
    private void WipeMember(Machine machine)
    {
        if (_nemesis.MayWipe(machine))
        {
            TimeSpan bound = TimeSpan.FromSeconds(20);
            _nemesis.Wipe(machine, noticedAfter: 2 * bound, _random);
            bool isStranded = _past is not null && !_cluster.Machines.Any(each => each != machine && each.IsServing
                && machine.InitialNames.Contains(each.Name));
            Truth.Expect(_cluster.RunUntil(() => machine.IsGone, bound) || (isStranded && machine.Member is { LeaderId: 0 }),
                "a member that has lost its disk keeps running");
            Truth.Expect(_cluster.RunUntil(() => !_nemesis.IsChanging, s_convergenceTimeout),
                "a member that has lost its disk is not replaced");
        }
    }

    /// <summary>A member fails to sync its database, restarts and loses power. Random faults rarely hit both moments.</summary>
    private void FailCommits(Machine machine)
    {
        for (int round = 0; round < 3; round++)
        {
            machine.FailCommitThenLosePower(_random);
            for (int step = 0; step < 10; step++)
            {
                machine.StartIfDown();
                if (Members().FirstOrDefault(each => each is { IsServing: true, Member.IsLeader: true }) is { } leader)
                {
                    BeginWrite(leader);
                }

                _cluster.Run(TimeSpan.FromMilliseconds(200));
            }
        }

        EndFaults();
        CheckConvergence();
    }

    /// <summary>Sends write requests to the given members until one request succeeds.</summary>
    private void ExpectWrite(Machine[] members, TimeSpan bound, string circumstance)
    {
        long answered = _cluster.Answered;
        var client = new KeyClient(_cluster, 2000 + _lastClients++, new Random(_random.Next()));
        TimeSpan end = _cluster.Scheduler.Now + bound;
        while (_cluster.Answered == answered && _cluster.Scheduler.Now < end)
        {
            _ = client.WriteAsync(members[_random.Next(members.Length)].Member!);
            _cluster.RunUntil(() => _cluster.Answered > answered, _cluster.Settings.ElectionTimeout / 2);
        }

        Truth.Expect(_cluster.Answered > answered, $"nothing can be written for {bound.TotalSeconds:f1} s while {circumstance}");
    }
}
