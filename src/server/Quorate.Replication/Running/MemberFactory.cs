using Quorate.Auth.Errors;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Raft.Verification;
using Quorate.Replication.Context;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Running;

/// <summary>Creates the resources and the parts of a member.</summary>
internal static class MemberFactory
{
    /// <summary>Returns the settings with the disk reserve, the heap plan and the supervisor of one start.</summary>
    public static MemberOptions Equip(MemberOptions given) => given with
    {
        Files = new DiskFullRetryFileSystem(given.Files,
            new DiskSpaceReserve(given.Files, given.SnapshotDirectory, given.LogDirectory) { KeepsOldLog = given.MaxWals == 0 }),
        Heap = new HeapPlan(given.HeapLimit, given.MemoryBytes),
        Supervisor = given.Supervisor == Supervisor.Default ? new(given.Log, given.Time) : given.Supervisor,
    };

    /// <summary>Loads the replicated state, and returns parts that do not run yet.</summary>
    public static MemberParts CreateParts(MemberContext local, BootstrapResult start)
    {
        try
        {
            var parts = new MemberParts(local, start);
            LowDiskWalTrimmer.Shorten(local.Options.Files, local.Options.LogDirectory, start.Wal, start.Snapshots,
                () => parts.Workers.Applier.Describe().ToSnapshot(), start.HardState);
            return parts;
        }
        catch (Exception error) when (error is AuthException or RaftFatalException or FormatException)
        {
            throw new BootstrapException(error.Message, error);
        }
    }
}
