using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Creates simulated clusters in which some members pretend to be Go etcd. Also has helpers that make the members' data diverge.
/// </summary>
internal static class MixedClusters
{
    /// <summary>
    /// Starts a cluster with 20 keys, at revision 21. Members whose names begin with "go" pretend to be Go etcd.
    /// </summary>
    /// <param name="names">The names of the members, separated by spaces.</param>
    public static VirtualCluster Start(string names, Action<VirtualMember>? prepare = null)
    {
        var cluster = new VirtualCluster(names.Split(' '));
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.ImitatesGo = machine.Name.StartsWith("go", StringComparison.Ordinal);
            prepare?.Invoke(machine);
            machine.Start();
        }

        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady
            && machine.Running.Cluster.Version is not null));
        cluster.Write(20);
        return cluster;
    }

    /// <summary>Puts keys through the Raft log. Each put creates one revision.</summary>
    public static void Write(this VirtualCluster cluster, int count)
    {
        for (int number = 0; number < count; number++)
        {
            cluster.Put(cluster.Leader, $"key{number}", "value");
        }

        cluster.Settle();
    }

    /// <summary>Puts the key "planted" directly into the store of each member, bypassing the Raft log.</summary>
    /// <param name="valueOf">Returns the value to put on a given member, or null to skip that member.</param>
    public static void Plant(this VirtualCluster cluster, Func<VirtualMember, string?> valueOf)
    {
        foreach (VirtualMember machine in cluster.RunningMachines)
        {
            if (valueOf(machine) is { } value)
            {
                machine.Running.Keyspace.Put(
                    new PutRequest { Key = ByteString.CopyFromUtf8("planted"), Value = ByteString.CopyFromUtf8(value) });
            }
        }
    }

    /// <summary>Gives one key a different value on the Quorate members than on the Go members, at the same revision.</summary>
    public static void PlantOtherValue(this VirtualCluster cluster) =>
        cluster.Plant(machine => machine.ImitatesGo ? "theirs" : "ours");

    public static void Compact(this VirtualCluster cluster, long revision)
    {
        var request = new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } };
        cluster.Wait(cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
        cluster.RunFor(TimeSpan.FromMilliseconds(200));
    }

    public static void MoveLeader(this VirtualCluster cluster, VirtualMember target) =>
        cluster.Wait(cluster.Leader.Running.MoveLeaderAsync(target.Running.Id, CancellationToken.None));
}
