using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Loop;
using Quorate.Replication.Queues;
using Quorate.Simulation.Disks;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Tests.Members;

/// <summary>Tests what remains of the last WAL write after a crash.</summary>
public sealed class WalWriterTests
{
    private const int Sector = 512;
    private const int Alignment = 8;

    /// <summary>
    /// A follower writes a received snapshot to the WAL together with the new commit index and the following entries. If a crash
    /// lost the commit index but kept the entries, a restart would use the previous snapshot and find a gap before the entries
    /// (compare the etcd bug in spec 08 §21, B-39). The test varies the entry size, so that the write ends at different offsets
    /// in a disk sector.
    /// </summary>
    [Fact]
    public void A_crash_leaves_no_gap_in_the_WAL_between_a_received_snapshot_and_the_following_entries()
    {
        for (int size = 0; size < Sector; size += Alignment)
        {
            var disk = new SimulatedDisk(size);
            SimulatedFileSystem files = disk.Mount();
            files.CreateDirectory("/wal");
            files.CreateDirectory("/snap");
            WriteAheadLog log = WriteAheadLog.Create(files, "/wal", []);
            log.Append(new HardState(1, 1, 1), [new Entry(1, 1, EntryType.Normal, default)]);
            log.Sync();
            var writer = new WalWriter(log, new SnapshotFiles(files, "/snap"), null!, TimeProvider.System, new MemberLogger(null))
            {
                Inbox = new Inbox(),
                Metrics = new MemberMetrics(),
            };
            writer.Enqueue(new Append
            {
                Id = 1,
                Snapshot = new Snapshot(new SnapshotMetadata(10, 1, ConfState.Empty with { Voters = [1] }), default),
                HardState = new HardState(1, 1, 10),
                Entries = [new Entry(1, 11, EntryType.Normal, new byte[size])],
                MustSync = true,
                MessagesAfter = [],
            });

            // Crash at the second WAL sync. The first one only persists the snapshot record.
            int syncs = 0;
            disk.Operating = operation =>
            {
                if (operation.StartsWith("sync /wal", StringComparison.Ordinal) && ++syncs == 2)
                {
                    disk.CrashAfter(0);
                }
            };
            Assert.Throws<SimulatedCrashException>(writer.Finish);
            Assert.False(writer.Inbox.HasEvents, "nothing is acknowledged before it is durable");
            disk.Operating = null;
            disk.Crash(CrashLoss.LastSector);

            files = disk.Mount();
            WalSnapshot start = WriteAheadLog.Snapshots(files, "/wal").MaxBy(snapshot => snapshot.Index);
            (WriteAheadLog again, WalContents contents) = WriteAheadLog.Open(files, "/wal", start);
            using (again)
            {
                Assert.All(contents.Entries.Index(), entry =>
                    Assert.Equal(start.Index + 1 + (ulong)entry.Index, entry.Item.Index));
            }
        }
    }
}
