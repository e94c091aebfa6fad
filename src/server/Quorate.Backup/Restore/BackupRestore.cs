using Quorate.Backup.Archive;
using Quorate.Server.Logging;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Backup.Restore;

/// <summary>Makes the directory of a member of a new cluster from a backup: a base snapshot and the changes after it.</summary>
internal static class BackupRestore
{
    /// <summary>
    /// The current revision is raised to a multiple of this, higher than the last saved one by at least as much: clients may have
    /// seen later ones, and a cluster needs a week for so many at 1,600 writes a second. So it is the same for each member of the
    /// new cluster, although the backup may have grown meanwhile.
    /// </summary>
    private const long RevisionStep = 1_000_000_000;

    /// <summary>Writes the files of a member into the target, and completes it.</summary>
    /// <param name="histories">All histories of the backup.</param>
    /// <param name="keepsRevision">Whether the restored revision stays the current one. Otherwise it is raised.</param>
    /// <exception cref="BackupException">No base snapshot can be used.</exception>
    /// <exception cref="DamagedBackupException">The changes cannot be read, or one is missing.</exception>
    public static Result Run(IReadOnlyList<BackupHistory> histories, RestorePoint point, RestoreTarget target, NewCluster cluster,
        bool keepsRevision, EtcdLog log)
    {
        (long start, ChangeReplay replay) = Build(point, target.SnapshotDirectory, log);
        long raised = ((histories.Max(history => history.End) / RevisionStep) + 2) * RevisionStep;
        long bump = keepsRevision ? 0 : raised - replay.LastRow;
        RestoredMember.Write(LocalFileSystem.Instance, target.SnapshotDirectory, target.WalDirectory, cluster.MemberId,
            cluster.Members, bump, (_, _) => { });
        target.Complete();
        return new Result(start, replay, bump > 0 ? raised : null);
    }

    /// <summary>Makes the database, from the newest snapshot that can be used.</summary>
    private static (long Start, ChangeReplay Replay) Build(RestorePoint point, string directory, EtcdLog log)
    {
        BackupHistory history = point.History;
        long[] bases = [.. history.Bases.Where(revision => revision <= point.Revision).Reverse()];
        for (int index = 0; ; index++)
        {
            try
            {
                SnapshotRestore.CopyDatabase(history.PathOfBase(bases[index]), directory, skipsCheck: false);
            }
            catch (BackupException error) when (index + 1 < bases.Length)
            {
                log.Warn("a base snapshot cannot be used; trying the one before it",
                    ("path", history.PathOfBase(bases[index])), ("error", error.Message));
                File.Delete($"{directory}/db");
                continue;
            }

            return (bases[index], ChangeReplay.Run(history, bases[index], point.Revision, $"{directory}/db"));
        }
    }

    /// <param name="BaseRevision">The revision of the base snapshot that was used.</param>
    /// <param name="RaisedRevision">The current revision of the new cluster; null if it was not raised.</param>
    public sealed record Result(long BaseRevision, ChangeReplay Replay, long? RaisedRevision);
}
