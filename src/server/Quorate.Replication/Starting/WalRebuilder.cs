using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Starting;

/// <summary>
/// Writes a new log for a copy of a database whose own log cannot be continued: it is damaged, or it removes its member. The new
/// log begins with a snapshot of the database, in which the member is a voter, and has all later writes.
/// </summary>
internal static class WalRebuilder
{
    /// <summary>
    /// Writes the new log and its snapshot, and returns the recovery that will append the removals of the other members to it.
    /// </summary>
    /// <param name="own">The member that is being recovered, with the peer URLs that it has afterwards.</param>
    public static ForcedRecovery Write(IFileSystem files, string snapshotDirectory, string walDirectory, DirectoryReport report,
        ClusterMember own)
    {
        // A snapshot cannot have the index 0, so use at least 1. Skipping entry 1 loses no data, because the first entry of every
        // log only adds a member.
        ulong index = Math.Max(report.DatabaseIndex, 1), term = Math.Max(report.State.Term, Math.Max(report.LastTerm, 1));
        ClusterView view = report.Cluster with
        {
            Members = new Dictionary<ulong, ClusterMember>(report.Cluster.Members) { [own.Id] = own with { IsLearner = false } },
            Removed = report.Cluster.Removed.Where(id => id != own.Id).ToHashSet(),
        };
        ConfState configuration = view.ToConfState();
        using (Backend backend = Backend.Open(files, $"{snapshotDirectory}/db"))
        {
            new ClusterStore(view.ClusterId, backend, int.MaxValue).Adopt(V2Membership.Of(view));
            backend.Put(Buckets.Meta, MetaKeys.ConfState, ConfStateJson.Encode(configuration));
            backend.SetConsistentIndex(index, term);
            backend.Commit();
        }

        // The snapshot has the effects of all changes of the membership, so empty entries take their places.
        Entry[] entries = [.. report.Pending.Where(entry => entry.Index > index).Select(entry =>
            new Entry(term, entry.Index, EntryType.Normal, entry.Type == EntryType.Normal ? entry.Data : default))];
        var state = new HardState(term, own.Id, index);
        new SnapshotFiles(files, snapshotDirectory)
            .Save(new Snapshot(new SnapshotMetadata(index, term, configuration), V2Membership.Of(view).ToJson()));
        using WriteAheadLog log = WriteAheadLog.Create(files, walDirectory,
            new Metadata { NodeID = own.Id, ClusterID = view.ClusterId }.ToByteArray());
        log.SaveSnapshot(new WalSnapshot(index, term, configuration));
        log.Append(state, entries);
        log.Sync();
        return new ForcedRecovery(own.Id, view, entries, state, (index + (ulong)entries.Length, term));
    }
}
