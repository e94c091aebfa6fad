using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.CommandLine;
using Quorate.Mvcc.Backing;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Recovery;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Restore;

/// <summary>Makes the directory of a member of a new cluster from a backup: a base snapshot and the changes after it.</summary>
internal static class BackupRestore
{
    /// <summary>
    /// The time to live for a restored lease whose original time to live is not known. It is long, because keys that outlive
    /// their owner can be deleted by hand, whereas keys that vanish before anybody has looked are lost.
    /// </summary>
    public const long DefaultLeaseSeconds = 86_400;

    /// <summary>
    /// Returns the plan for restoring a point: the last segment to read, the new revision and term, and the default time to live
    /// of leases. It depends on the clock, so all members must be restored with this one plan. The base snapshot is chosen later.
    /// </summary>
    /// <param name="keepsRevision">
    /// Whether the restored revision stays the current one, and earlier ones stay readable. Otherwise the revision and the term
    /// are raised.
    /// </param>
    public static RestorePlan Plan(BackupCatalog catalog, RestorePoint point, bool keepsRevision, DateTimeOffset now,
        long leaseSeconds = DefaultLeaseSeconds)
    {
        long raised = keepsRevision ? 0 : catalog.Histories.Max(series => RevisionAbove(series, now));
        return new RestorePlan
        {
            History = point.History.Number,
            Revision = point.Revision,
            Steady = point.Steady,
            LastSegment = point.History.LastNumber,
            RaisedRevision = raised,
            Term = keepsRevision ? 0 : RestoredTerm.OfBackup(catalog, raised, now),
            LeaseSeconds = leaseSeconds,
        };
    }

    /// <summary>
    /// Returns the token of a plan without writing anything. It reads the base snapshot, so that the token names an intact one.
    /// </summary>
    /// <param name="notes">Receives a line for each damaged snapshot that is skipped.</param>
    /// <exception cref="DamagedBackupException">No base snapshot can be read.</exception>
    public static string Pin(RestorePoint point, RestorePlan plan, List<string> notes, ProgressCallback progress) =>
        TokenOf(plan, BaseSnapshotPicker.Copy(point, null, Stream.Null, notes, progress), point.History);

    /// <summary>Writes the files of a member into the target's staging directory, and then moves them into place.</summary>
    /// <exception cref="BackupException">The plan needs files that have expired.</exception>
    /// <exception cref="DamagedBackupException">No base snapshot or not all changes can be read.</exception>
    public static Result Run(BackupCatalog catalog, RestorePlan plan, RestoreDirectories target, NewCluster cluster,
        ProgressCallback progress)
    {
        BackupSeries series = catalog.Find(FileNames.OfHistory(plan.History)).Until(plan.LastSegment);
        BaseSnapshotName? chosen = plan.BaseRevision == 0 ? null : new BaseSnapshotName(plan.BaseRevision, plan.BaseSegment);
        var point = new RestorePoint(series, plan.Revision, plan.Steady, []);
        string path = $"{target.SnapshotDirectory}/db";
        LocalFileSystem.Instance.CreateDurableDirectory(target.SnapshotDirectory);
        var notes = new List<string>();
        BaseSnapshotName start;
        using (FileStream file = FolderOperations.Create(path))
        {
            start = BaseSnapshotPicker.Copy(point, chosen, file, notes, progress);
        }

        var metadata = new MetadataReplay(point, series.ReadInfo(start, needsData: true));
        long? time;
        long lastRow;

        // The replay needs no syncs, because the database is synced as a whole when the member's files are written.
        progress("checking the database");
        using (Backend backend = Backend.Open(LocalFileSystem.Instance, path, new BoltOptions { UnsafeNoSync = true }))
        {
            // If the revision is raised, all earlier ones count as compacted, so the replay may delete obsolete rows as it goes.
            time = ChangeReplay.Run(series, start, plan.Revision, plan.RaisedRevision, backend, metadata, progress).Time;
            notes.AddRange(metadata.Write(backend, plan.LeaseSeconds));
            if (backend.ReadAll(Buckets.Alarm).Count > 0)
            {
                notes.Add("An alarm of the old cluster is still active, so writes may be refused: "
                    + "see `etcdctl alarm list`, and `etcdctl alarm disarm`.");
            }

            if (plan.RaisedRevision > 0)
            {
                progress("removing old revisions");
                ObsoleteRowPruner.Delete(backend, keepsMarker: false);
                backend.Defragment();
            }
            else
            {
                notes.Add($"With all revisions since the snapshot, the database has {GoText.Size(backend.Size)}. If that is near "
                    + "the quota, run `etcdctl compact` after the start, or restore without --exact.");
            }

            using BoltReadTransaction transaction = backend.BeginCopy();
            lastRow = SnapshotSummary.LastRow(transaction);
        }

        progress("making the member's files");
        Version? unsupported = RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory,
            cluster.MemberId, cluster.Members, plan.RaisedRevision == 0 ? 0 : plan.RaisedRevision - lastRow, (_, _) => { });
        if (unsupported is not null)
        {
            notes.Add(DescribeUnsupported(unsupported));
        }

        RestoredTerm.Write(target.WalDirectory, plan.Term);
        target.Complete();
        progress("");
        return new Result(start.Revision, time, TokenOf(plan, start, series), notes, metadata.AreAccountsUncertain,
            metadata.GuessedLeases);
    }

    public static string DescribeUnsupported(Version version) =>
        $"Only Go etcd {version.ToString(2)} starts on the restored data: Quorate does not speak that version.";

    private static string TokenOf(RestorePlan plan, BaseSnapshotName start, BackupSeries series) =>
        RestorePointToken.Of(new RestorePlan(plan) { BaseRevision = start.Revision, BaseSegment = start.Number }, series);

    private static long RevisionAbove(BackupSeries series, DateTimeOffset now) =>
        RaisedRevision.Above(series.End, DateTimeOffset.FromUnixTimeMilliseconds(series.Segments.LastOrDefault().To), now);

    /// <param name="BaseRevision">The revision of the base snapshot that was used.</param>
    /// <param name="Time">
    /// When the backup received the restored revision, in milliseconds since 1970; null if that is the revision of the base
    /// snapshot.
    /// </param>
    /// <param name="Token">
    /// The text with which the other members are restored to the same state; see <see cref="RestorePointToken"/>.
    /// </param>
    /// <param name="Notes">Messages for the operator. They also describe what the next two parameters report.</param>
    /// <param name="AreAccountsUncertain">
    /// Whether the restored users and roles may differ from those at the restore point.
    /// </param>
    /// <param name="GuessedLeases">
    /// The ids of the leases that got the default time to live, because their own is not known.
    /// </param>
    public sealed record Result(long BaseRevision, long? Time, string Token, IReadOnlyList<string> Notes,
        bool AreAccountsUncertain, IReadOnlyList<long> GuessedLeases);
}
