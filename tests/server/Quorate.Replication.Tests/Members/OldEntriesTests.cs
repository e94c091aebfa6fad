using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// etcd 3.7 stops when it reads a log entry of the v2 API. An upgrade from 3.5 or older to 3.6 or newer must therefore remove
/// these entries, so that a 3.7 member can neither receive one from a peer nor find one in its data directory.
/// </summary>
public sealed class OldEntriesTests
{
    [Fact]
    public void An_upgrade_from_3_4_to_3_7_removes_all_v2_requests_from_the_Raft_log()
    {
        var cluster = new VirtualCluster("a", "b", "c");
        cluster.Machines.ForEach(machine => machine.CompatVersion = new Version(3, 4));
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady
            && machine.Running.Cluster.Version is not null));
        Assert.NotEmpty(OldEntries(cluster[0]));
        foreach (VirtualMember machine in cluster.Machines)
        {
            machine.Stop();
            machine.CompatVersion = new Version(3, 7);
            machine.Start();
            cluster.Until(() => machine.Running.IsReady);
        }

        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.Cluster.IsAtLeast(7)));
        cluster.RunFor(TimeSpan.FromSeconds(2));
        cluster.Put(cluster[0], "key", "value");
        Assert.All(cluster.Machines, machine => Assert.Empty(OldEntries(machine)));

        // Check the WAL that the next start would read.
        VirtualMember stopped = cluster.Machines.First(machine => machine != cluster.Leader);
        MemberOptions options = stopped.Running.Options;
        stopped.Stop();
        WalSnapshot start = WriteAheadLog.Snapshots(stopped.Disk.Mount(), options.LogDirectory).MaxBy(snapshot => snapshot.Index);
        Assert.DoesNotContain(WriteAheadLog.Read(stopped.Disk.Mount(), options.LogDirectory, start).Entries, IsOld);

        stopped.Start();
        cluster.RunFor(TimeSpan.FromSeconds(10));
        VirtualMember joiner = cluster.AddMachine("d");
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([joiner.PeerUrl], isLearner: true, CancellationToken.None));
        bool cameBySnapshot = false;
        joiner.SnapshotReceived = _ => cameBySnapshot = true;
        joiner.Start(joins: true);
        cluster.Until(() => VirtualCluster.Peek(joiner, "key") == "value");
        Assert.True(cameBySnapshot);
    }

    private static List<Entry> OldEntries(VirtualMember machine)
    {
        RaftLog log = machine.Running.Loop.Node.LogEntries;
        var old = new List<Entry>();
        for (ulong index = log.FirstIndex; index <= log.LastIndex; index++)
        {
            if (IsOld(log[index]))
            {
                old.Add(log[index]);
            }
        }

        return old;
    }

    private static bool IsOld(Entry entry) =>
        entry is { Type: EntryType.Normal, Data.Length: > 0 }
            && EntryPayload.TryReadId(entry.Data.Span, out _, out bool isV2) && isV2;
}
