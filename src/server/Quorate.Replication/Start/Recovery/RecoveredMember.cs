using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Recovery;

/// <summary>
/// Turns a copy of a member's data directory into a cluster of one member, after its cluster has lost the quorum (spec 04 §8.9).
/// </summary>
internal static class RecoveredMember
{
    private const string DefaultPeerUrl = "http://localhost:2380";

    /// <summary>
    /// Appends entries to the log that remove all other members. All existing entries stay: any of them may have been
    /// acknowledged to a client without this member knowing.
    /// </summary>
    /// <param name="wal">The directory that contains the copy of the log, beside the copy of the directory "snap".</param>
    /// <param name="report">The state of the original data directory.</param>
    public static void Write(IFileSystem files, string wal, DirectoryReport report) =>
        Write(files, wal, report, report.LastKnown.PeerUrls is { Count: > 0 } known ? known : [DefaultPeerUrl], null);

    /// <summary>
    /// Appends entries to the log that remove all other members, and sets this member's peer URLs. If the report has
    /// <see cref="DirectoryReport.NeedsNewLog"/>, or the revision is raised, a new log is written, and the copy of the old one
    /// may be missing.
    /// </summary>
    /// <param name="peerUrls">The URLs that the member has afterwards.</param>
    /// <param name="raised">Null to keep the revision, its history and the term.</param>
    internal static void Write(IFileSystem files, string wal, DirectoryReport report, IReadOnlyList<string> peerUrls,
        RaisedStart? raised)
    {
        string member = DurableDirectories.ParentOf(Path.GetFullPath(wal));
        ForcedRecovery recovery = report.Stored.Recovery;
        if (report.NeedsNewLog || raised is not null)
        {
            if (files.DirectoryExists(wal))
            {
                files.DeleteDirectory(wal);
            }

            recovery = WalRebuilder.Write(files, member, wal, report, report.LastKnown with { PeerUrls = peerUrls }, raised);
        }

        var lineage = new LineageFile(files, member);
        lineage.Write(report.Lineage);
        WalSnapshot start = WriteAheadLog.Snapshots(files, wal).MaxBy(snapshot => snapshot.Index);
        using WriteAheadLog log = WriteAheadLog.Open(files, wal, start).Log;
        recovery.Write(log, lineage, Random.Shared, peerUrls);
    }
}
