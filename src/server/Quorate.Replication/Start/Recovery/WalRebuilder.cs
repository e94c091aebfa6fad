using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Recovery;

/// <summary>
/// Writes a new log for a copy of a database whose own log cannot be continued: it is damaged, it removes its member, or the
/// revision must be raised. The database first gets all writes of the old log. The new log has only a snapshot of it, in which
/// the member is a voter.
/// </summary>
internal static class WalRebuilder
{
    /// <summary>
    /// Writes the new log and its snapshot, and returns the recovery that will append the removals of the other members to it.
    /// </summary>
    /// <param name="memberDirectory">The directory that contains "snap" with the copy of the database.</param>
    /// <param name="own">The member that is being recovered, with the peer URLs that it has afterwards.</param>
    /// <param name="raised">Null to keep the revision, its history and the term.</param>
    public static ForcedRecovery Write(IFileSystem files, string memberDirectory, string walDirectory, DirectoryReport report,
        ClusterMember own, RaisedStart? raised)
    {
        // A snapshot cannot have the index 0, so use at least 1. Skipping entry 1 loses no data, because the first entry of every
        // log only adds a member.
        ulong index = Math.Max(Math.Max(report.LastIndex, report.DatabaseIndex), 1);
        ulong term = raised?.Term ?? Math.Max(report.Term, 1);
        Snapshot snapshot;
        ClusterView view = RecoveredDatabase.WithVoter(report.Cluster, own);
        using (Backend backend = Backend.Open(files, $"{memberDirectory}/snap/db"))
        {
            var database = new RecoveredDatabase(backend, new MarkerFile(files, memberDirectory, "skipped-entry"));
            (snapshot, view) = database.Write(view, report.Stored.Pending, (index, term), raised?.Revision);
        }

        var state = new HardState(term, own.Id, index);
        new SnapshotFiles(files, $"{memberDirectory}/snap").Save(snapshot);
        using WriteAheadLog log = WriteAheadLog.Create(files, walDirectory,
            new Metadata { NodeID = own.Id, ClusterID = view.ClusterId }.ToByteArray());
        log.SaveSnapshot(new WalSnapshot(index, term, snapshot.Metadata.ConfState));
        log.Append(state, []);
        log.Sync();
        return new ForcedRecovery(own.Id, view, [], state, (index, term));
    }
}
