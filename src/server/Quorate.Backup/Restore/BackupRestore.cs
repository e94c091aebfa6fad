using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.CommandLine;
using Quorate.Mvcc.Backing;
using Quorate.Server.Replication;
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
    /// A restore raises the revision to the first multiple of this number that is more than this number above the last saved
    /// revision. Clients may have seen revisions after the last saved one, and must not see those numbers again with other
    /// content. At 1,600 writes a second, a cluster needs a week for this many revisions.
    /// </summary>
    private const long RevisionStep = 1_000_000_000;

    /// <summary>
    /// Returns the plan for restoring a point: the last segment to read, the new revision and term, and the default time to live
    /// of leases. All members must be restored with the same plan. The base snapshot is chosen later.
    /// </summary>
    /// <param name="keepsRevision">
    /// Whether the restored revision stays the current one, and earlier ones stay readable. Otherwise the revision and the term
    /// are raised.
    /// </param>
    /// <param name="members">The number of members in the new cluster.</param>
    /// <exception cref="BackupException">Other members may have been restored to that point with another revision.</exception>
    public static RestorePlan Plan(BackupCatalog catalog, RestorePoint point, bool keepsRevision, int members,
        TimeProvider time, long leaseSeconds = DefaultLeaseSeconds)
    {
        BackupSeries series = point.History;
        var plan = new RestorePlan
        {
            History = series.Number,
            Revision = point.Revision,
            Steady = point.Steady,
            LastSegment = series.LastNumber,
            RaisedRevision = keepsRevision ? 0 : Raise(catalog.Histories),
            Term = keepsRevision ? 0 : RestoredTerm.OfBackup(catalog, time.GetUtcNow()),
            LeaseSeconds = leaseSeconds,
        };

        // All members of the new cluster must get the same revision. It depends on the last revision of all series, and a later
        // series may have been begun by following the members that were restored a minute ago. So refuse if the later series
        // change the result.
        if (!keepsRevision && members > 1
            && plan.RaisedRevision != Raise(catalog.Histories.Where(each => each.Number <= series.Number)))
        {
            throw new BackupException($"the backup has followed a restored cluster since {series.Name}, so this member "
                + "might get another revision than the others.\nIf other members of the new cluster were restored already, use "
                + "the --point that the first of them printed.\nIf this is the first, restore each member with "
                + $"--point {RestorePointToken.Of(plan, series)}{string.Concat(point.Notes.Select(note => $"\n{note}"))}");
        }

        return plan;
    }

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
                ObsoleteRowPruner.Delete(backend);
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
        RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory, cluster.MemberId,
            cluster.Members, plan.RaisedRevision == 0 ? 0 : plan.RaisedRevision - lastRow, (_, _) => { });
        RestoredTerm.Write(target.WalDirectory, plan.Term);
        target.Complete();
        progress("");
        string token =
            RestorePointToken.Of(new RestorePlan(plan) { BaseRevision = start.Revision, BaseSegment = start.Number }, series);
        return new Result(start.Revision, time, token, notes, metadata.AreAccountsUncertain, metadata.GuessedLeases);
    }

    private static long Raise(IEnumerable<BackupSeries> histories) =>
        ((histories.Max(series => series.End) / RevisionStep) + 2) * RevisionStep;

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
