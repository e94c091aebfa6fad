using Quorate.Backup.Archive;

namespace Quorate.Backup.Restore;

/// <summary>A past state of the cluster that a backup can restore, given by its series, its revision and its time.</summary>
/// <param name="Revision">The restored store has all changes up to this revision.</param>
/// <param name="Steady">
/// The time of the point by the backup's steady clock; 0 for the last moment at which the revision was the current one.
/// </param>
/// <param name="Notes">Messages for the operator about how this point was chosen.</param>
internal sealed record RestorePoint(BackupSeries History, long Revision, long Steady, IReadOnlyList<string> Notes)
{
    /// <summary>
    /// Whether the cluster may have had a later revision at the time that was asked for, because the backup was interrupted or
    /// behind then, or has lost its last segments. <c>Find</c> returns a note that says which.
    /// </summary>
    public bool IsUncertain { get; init; }

    /// <exception cref="BackupException">
    /// The requested state is not in the backup, or is there several times. The message names the choices.
    /// </exception>
    /// <exception cref="DamagedBackupException">
    /// A segment that is needed to find the requested time is missing or damaged.
    /// </exception>
    public static RestorePoint Find(BackupCatalog catalog, RequestedRestorePoint request)
    {
        IReadOnlyList<BackupSeries> histories = request.History is { } name ? [catalog.Find(name)] : catalog.Restorable;
        if (histories.Count == 0)
        {
            throw new BackupException("the backup has no base snapshot yet");
        }

        RestorePoint point = request switch
        {
            { Time: { } time } => PointInTimeSearch.Find(catalog, histories, time.ToUnixTimeMilliseconds()),
            { Revision: not 0 } => FindRevision(catalog, histories, request.Revision),
            _ => FindLatest(catalog, histories),
        };
        List<string> notes = [.. point.Notes];
        if (catalog.WhyUnexpected(point.History) is { } reason)
        {
            notes.Add($"This is a state of {point.History.Name}, which was not expected: {reason}.");
        }

        if (point.History.MissingEnd is { } missing)
        {
            notes.Add($"Later changes may be lost. {point.History.Path}: {missing}.");
        }

        if (request is { History: null, Revision: 0, Time: null } && catalog.Histories[^1] is var last && last != point.History)
        {
            notes.Add($"This is not the latest state of the cluster: {last.Name} reaches revision {last.End}, but cannot be "
                + "restored, since it has no base snapshot.");
        }

        return point with { Notes = notes };
    }

    private static RestorePoint FindLatest(BackupCatalog catalog, IReadOnlyList<BackupSeries> histories) =>
        histories.Count > 1 && catalog.WhyUnexpected(histories[^1]) is { } reason
            ? throw new BackupException($"{histories[^1].Name} is the newest backup series, but was not expected: {reason}. "
                + $"Choose one:\n{catalog.Describe(histories)}")
            : new RestorePoint(histories[^1], histories[^1].End, 0, []);

    private static RestorePoint FindRevision(BackupCatalog catalog, IReadOnlyList<BackupSeries> histories, long revision) =>
        histories.Where(series => series.Bases[0].Revision <= revision && revision <= series.End).ToArray() switch
        {
            [var only] => new RestorePoint(only, revision, 0, []),
            [] => throw new BackupException(
                $"revision {revision} is not in the backup, which has:\n{catalog.Describe(histories)}"),
            var several => throw new BackupException($"revision {revision} is in several backup series, and its keys may differ "
                + $"in each. Add one of:\n{catalog.Describe(several)}"),
        };
}
