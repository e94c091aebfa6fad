using Quorate.Raft.Verification;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Cluster;

/// <summary>Snapshots of the whole machine, as a hypervisor takes and restores them.</summary>
internal sealed partial class Machine
{
    private SimulatedDisk? _newestDisk;

    /// <summary>Whether the machine runs from an old snapshot, and its member has had no chance to notice that.</summary>
    internal bool IsUnawareOfRollback { get; private set; }

    internal SimulatedDisk TakeSnapshot() => _disk.Copy(_random.Next());

    internal void RollBack(SimulatedDisk snapshot)
    {
        Crash(CrashLoss.None);
        _cluster.Trace.Mark(Number, "is rolled back to a snapshot", "!");
        (_newestDisk, _disk) = (_disk, snapshot);
        IsWiped = IsUnawareOfRollback = true;
        StartIfDown();
    }

    /// <summary>Starts a member that has ended itself again, after a power loss.</summary>
    internal void Reboot()
    {
        _disk.Crash(CrashLoss.All);
        IsGone = IsUnawareOfRollback = false;
        StartIfDown();
    }

    internal void UndoRollback()
    {
        Crash(CrashLoss.None);
        _disk = _newestDisk!;
        IsWiped = IsGone = false;
        StartIfDown();
    }

    private bool HasNoticedRollback(Exception failure) =>
        IsUnawareOfRollback && failure is RaftFatalException { LogLacksEntries: true };
}
