using System.Text;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Gives a virtual machine a new disk with a restored snapshot that has no keys.</summary>
internal static class VirtualRestore
{
    public const string Placeholder = "http://localhost:2380";

    public static void RestoreAlone(VirtualMember machine, ulong ancestor = 0) =>
        Restore(machine, [(machine.Name, [Placeholder])], ancestor);

    public static void Restore(VirtualMember machine, IReadOnlyList<(string, IReadOnlyList<string>)> initialCluster,
        ulong ancestor = 0)
    {
        const string Snapshots = "/data/member/snap";
        IFileSystem files = (machine.Disk = new SimulatedDisk(1)).Mount();
        files.CreateDurableDirectory(Snapshots);
        using (Backend snapshot = Backend.Open(files, $"{Snapshots}/db"))
        {
            if (ancestor != 0)
            {
                snapshot.Put(Buckets.Members, Encoding.ASCII.GetBytes($"{ancestor:x}"), "{}"u8.ToArray());
                snapshot.Commit();
            }
        }

        IReadOnlyList<ClusterMember> members = new InitialCluster(initialCluster).ToMembers("virtual");
        ulong id = members.Single(member => member.Name == machine.Name).Id;
        RestoredMember.Write(files, Snapshots, "/data/member/wal", id, members, bump: 0, (_, _) => { });
    }
}
