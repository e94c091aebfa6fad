using Quorate.Backup.Archive;

namespace Quorate.Backup.Restore;

/// <summary>Chooses the base snapshot from which a past state of the cluster is restored.</summary>
internal static class BaseSnapshotPicker
{
    /// <summary>
    /// Copies the database of the newest intact base snapshot from which a point can be restored, and returns its name.
    /// </summary>
    /// <param name="chosen">The only snapshot to try; null to try all candidates.</param>
    /// <param name="notes">Receives a line for each damaged snapshot that is skipped.</param>
    /// <exception cref="BackupException">The series has no suitable snapshot.</exception>
    /// <exception cref="DamagedBackupException">All suitable snapshots are damaged.</exception>
    public static BaseSnapshotName Copy(RestorePoint point, BaseSnapshotName? chosen, Stream target, List<string> notes,
        ProgressCallback progress)
    {
        BaseSnapshotName[] candidates = [.. Candidates(point).Where(file => chosen is null || file == chosen)];
        for (int index = 0; index < candidates.Length; index++)
        {
            try
            {
                SnapshotSummary.Copy(point.History, candidates[index], target, progress);
                return candidates[index];
            }
            catch (DamagedBackupException error) when (index + 1 < candidates.Length)
            {
                notes.Add($"A base snapshot cannot be used, so the one before it was tried: {error.Message}.");
                target.SetLength(0);
            }
        }

        throw new BackupException($"{point.History.Path} no longer has the base snapshot for revision {point.Revision}");
    }

    /// <summary>
    /// Returns the base snapshots from which a point can be restored, newest first. A quiet cluster can have several snapshots of
    /// the same revision, with different users and roles. One of those that was taken after the point's time comes last, so it is
    /// used only if there is no other.
    /// </summary>
    public static IEnumerable<BaseSnapshotName> Candidates(RestorePoint point)
    {
        BaseSnapshotName[] all = [.. point.History.Bases.Where(file => file.Revision <= point.Revision)];
        ILookup<bool, BaseSnapshotName> later = all.ToLookup(file => point.Steady != 0 && file.Revision == point.Revision
            && point.History.ReadInfo(file) is { } info && BackupTime.Of(info).Steady > point.Steady);
        return later[false].Reverse().Concat(later[true]);
    }
}
