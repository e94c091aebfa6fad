using Quorate.Raft.Messages;
using Quorate.Storage.Files;

namespace Quorate.Storage.Wal;

/// <summary>Shortens a member's log while free disk space is low. With enough space, its methods do nothing.</summary>
internal static class LowDiskWalTrimmer
{
    /// <summary>
    /// At a start with little disk space, saves a snapshot of the database's state, so that the segments whose entries are all in
    /// the database can be deleted. Applying the remaining entries may need that space, and the next regular snapshot would come
    /// only afterwards. A member that waited for space could not apply the compaction that would free it.
    /// </summary>
    /// <param name="stored">Describes the durable state of the database.</param>
    /// <param name="state">Raft's hard state. Its commit index must be at least the index of that snapshot.</param>
    public static void Shorten(IFileSystem files, string directory, WriteAheadLog log, SnapshotFiles snapshots,
        Func<Snapshot> stored, HardState state)
    {
        Purge(files, directory, log.SegmentCount);
        if (files is DiskFullRetryFileSystem { Space: { IsLow: true, KeepsOldLog: false, HasSomeSpace: true } }
            && stored() is { Metadata: var metadata } snapshot && metadata.Index > log.SecondSegmentIndex
            && FileErrors.TryAllocate(() => snapshots.Save(snapshot)))
        {
            log.Append(state, []);
            log.SaveSnapshot(new WalSnapshot(metadata.Index, metadata.Term, metadata.ConfState));
            log.ReleaseTo(metadata.Index);
        }
    }

    /// <summary>
    /// If free space is low, deletes all segments except the newest <paramref name="needed"/>, from which a restart reads. It
    /// keeps all segments if <c>KeepsOldLog</c> is set. Only the log's thread may call it.
    /// </summary>
    public static void Purge(IFileSystem files, string directory, int needed)
    {
        if (files is not DiskFullRetryFileSystem { Space: { IsLow: true } space })
        {
            return;
        }

        try
        {
            space.Delete(() =>
            {
                WriteAheadLog.Purge(files, directory, keep: space.KeepsOldLog ? int.MaxValue : needed);

                // Go etcd leaves its preallocated next segment behind.
                foreach (string name in files.List(directory).Where(name => name is "0.tmp" or "1.tmp"))
                {
                    files.Delete($"{directory}/{name}");
                }
            });
        }
        catch (IOException)
        {
            // The periodic purge may have deleted the same files first. If the failure is a lasting one, that purge reports it.
        }
    }
}
