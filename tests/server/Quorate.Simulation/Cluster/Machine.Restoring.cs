using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Tests.Aging;

namespace Quorate.Simulation.Cluster;

/// <summary>Restores and recovers the data directory of a simulated machine.</summary>
internal sealed partial class Machine
{
    /// <summary>
    /// Whether an operator's mistakes may put the machine into another cluster than its peers. Its log and keys are then not
    /// compared with theirs, and it may refuse to run.
    /// </summary>
    public bool MayBeMisplaced { get; set; }

    /// <summary>Why the last process has refused to run, if the machine <see cref="MayBeMisplaced"/>.</summary>
    public Exception? Refusal { get; private set; }

    /// <summary>Whether the next start, and only that one, has --force-new-cluster.</summary>
    public bool ForcesNewCluster { get; set; }

    /// <summary>Whether --force-new-cluster stays in the settings. The operator removes it after a refused start.</summary>
    public bool KeepsForceFlag { get; set; }

    /// <summary>Called when a start is refused because the start before had the flag too.</summary>
    public Action? RefusedForceFlag { get; set; }

    /// <summary>Called with each member of a process that has the flag, before that member does anything.</summary>
    public Action<Quorate.Replication.Running.Member>? StartedWithForceFlag { get; set; }

    /// <summary>Restores a snapshot to the empty disk, for a cluster of these machines, and simulates a power loss.</summary>
    /// <param name="all">If this machine is not among them, it takes the place of the first.</param>
    /// <param name="bump">What the restore adds to the revision.</param>
    public void Restore(ReadOnlySpan<byte> database, IReadOnlyList<Machine> all, long bump = 0, string token = Token)
    {
        const string Snapshots = $"{Data}/member/snap";
        Files = _disk.Mount();
        Files.CreateDurableDirectory(Snapshots);
        using (IFile file = Files.Open($"{Snapshots}/db", OpenMode.Create))
        {
            file.Write(0, database);
            file.Sync();
        }

        ClusterMember[] members = [.. all.Select(machine =>
            new ClusterMember(MemberIds.OfMember([machine.Url], token), [machine.Url], machine.Name, [], false))];
        _version = _cluster.Settings.LastVersion;
        ClusterMember own = members.FirstOrDefault(member => member.Name == Name, members[0]);
        RestoredMember.Write(Files, Snapshots, $"{Data}/member/wal", own.Id, members, bump, (_, _) => { });
        _disk.Crash(CrashLoss.All);
    }

    /// <summary>Returns the member that bootstrap flags would make of this machine.</summary>
    public ClusterMember AsMember(string name) => AgedDirectory.MemberOf(name, Url, ClientUrl, Token);

    /// <summary>Gives the empty disk the files of a member with a past, and simulates a power loss.</summary>
    public void Age(AgedDirectory directory, ClusterMember own)
    {
        directory.Write(_disk.Mount(), Data, own);
        _disk.Crash(CrashLoss.All);
        Id = own.Id;
    }

    private void Refuse(Exception reason)
    {
        _cluster.Trace.Mark(Number, $"refuses to run: {reason.Message}", "!");
        Refusal = reason;
        Crash(CrashLoss.None);
    }
}
