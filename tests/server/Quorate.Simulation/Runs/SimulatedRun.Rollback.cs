using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Runs;

internal sealed partial class SimulatedRun
{
    /// <summary>
    /// Rolls a follower back to before a write that it has acknowledged. It notices that and ends, and is started again when the
    /// leader, who had the evidence, is down. The transport fails the run if it votes.
    /// </summary>
    private void RollBackFollower()
    {
        Machine leader = Leader();
        if (Members().FirstOrDefault(each => each != leader && !each.Member!.IsLearner && _nemesis.MayWipe(each)) is not { } old)
        {
            return;
        }

        TimeSpan timeout = _cluster.Settings.ElectionTimeout;
        SimulatedDisk snapshot = old.TakeSnapshot();
        ExpectWrite([leader], 12 * timeout, "a snapshot of a machine is taken");
        _cluster.Run(timeout);
        old.RollBack(snapshot);
        Truth.Expect(_cluster.RunUntil(() => old.IsGone, 12 * timeout), "a member that was rolled back keeps running");
        leader.StaysDown = true;
        leader.Crash(CrashLoss.None);
        old.Reboot();
        _cluster.Run(4 * timeout);
        old.UndoRollback();
        EndFaults();
        CheckConvergence();
    }
}
