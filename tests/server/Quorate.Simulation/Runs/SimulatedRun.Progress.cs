using Quorate.Replication.Running;
using Quorate.Simulation.Cluster;

namespace Quorate.Simulation.Runs;

/// <summary>Faults under which heartbeats flow while nothing commits.</summary>
internal sealed partial class SimulatedRun
{
    private void BlockCommits()
    {
        CheckConvergence();
        Machine leader = Leader();
        if (leader.Member!.Cluster.Voters.Length < 3)
        {
            return;
        }

        Machine[] others = [.. Members().Where(machine => machine != leader)];
        if (_random.Next(2) == 0)
        {
            DelayAllCommits(leader, _random.Next(2) == 0 ? others : Members());
        }
        else
        {
            _cluster.Trace.Mark(leader.Number, "the leader's links drop entries", "!");
            _cluster.Network.LosesEntriesOf = leader.Number;
            ExpectWrite(others, 3 * leader.Member.Options.RequestTimeout, "the leader's links drop entries");
        }

        EndFaults();
        CheckConvergence();
        CheckStates();
        CheckHistory();
    }

    /// <summary>Syncs outlast every request. The verdict must say so, and the leader must stay: no other does better.</summary>
    private void DelayAllCommits(Machine leader, Machine[] slow)
    {
        Member member = leader.Member!;
        ulong term = member.Term;
        TimeSpan sync = (1.5 + _random.NextDouble()) * member.Options.RequestTimeout;
        _cluster.Trace.Mark(-1, $"each sync of {slow.Length} members takes {sync.TotalSeconds:f1} s", "!");
        Array.ForEach(slow, machine => machine.SlowDisk(0.9 * sync, 1.1 * sync, s_untilHealed));
        bool wasNoticed = false;
        for (int write = 0; write < 20; write++)
        {
            BeginWrite(leader);
            _cluster.Run(sync / 10);
            wasNoticed |= member.Verdict.FailureTolerance < 0;
        }

        Truth.Expect(wasNoticed, "the verdict stays healthy while nothing commits");
        ExpectToStay(member.Id, term, "syncs that outlast requests");
    }
}
