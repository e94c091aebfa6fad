using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;

namespace Quorate.Backup.Capture;

/// <summary>
/// The state of the series that a backup appends to, including the segments that still wait to be written. It is kept in memory,
/// so that the backup can move to another member while the store is unavailable.
/// </summary>
internal sealed class OpenSeries(BackupSeries stored, FileHead head, Position end, BackupReporter report)
{
    private readonly Lock _gate = new();
    private long _savedUntil = end.CompleteUntil;

    public string Name { get; } = stored.Name;

    public FileHead Head => head;

    /// <summary>
    /// The revision after which the series' first segment began when the series was opened. A snapshot of an earlier revision
    /// cannot serve as its base, because the changes in between would be missing.
    /// </summary>
    public long Start { get; } = stored.Segments[0].After;

    /// <summary>The position at the end of the series' last segment, whether that is already stored or only queued.</summary>
    public Position End { get; private set; } = end;

    /// <summary>The number of the series' last segment, whether that is already stored or only queued.</summary>
    public int Number { get; private set; } = stored.LastNumber;

    /// <summary>Whether a segment has been queued for the series since this object was created.</summary>
    public bool HasGrown { get; private set; }

    /// <summary>The last revision whose changes are durable in the store.</summary>
    public long Saved { get; private set; } = end.Revision;

    /// <summary>The newest base snapshot in the store; null if there is none yet.</summary>
    public SavedBase? NewestBase { get; private set; } = stored.Bases is [.., var file] ? Describe(stored, file) : null;

    public void NoteQueued(ClosedSegment closed) => (End, Number, HasGrown) = (closed.End, closed.Segment.Number, true);

    public void NoteSaved(ClosedSegment closed)
    {
        Segment segment = closed.Segment;
        lock (_gate)
        {
            (Saved, _savedUntil) = (segment.Through, closed.End.CompleteUntil);
            ReportSaved();
        }

        report.Segments.Add();
        report.Changes.Add(closed.Changes);
        if (closed.Changes > 0)
        {
            report.Info("saved segment", ("from-revision", segment.After + 1), ("to-revision", segment.Through),
                ("changes", closed.Changes), ("file", segment.Name));
        }
    }

    public void NoteSaved(BaseSnapshotName file, BackupTime begun)
    {
        lock (_gate)
        {
            NewestBase = new SavedBase(file, begun);
            report.BaseRevision.Set(file.Revision);
            report.BaseAt.Set(begun.Wall / 1e3);
            ReportSaved();
        }
    }

    private static SavedBase Describe(BackupSeries stored, BaseSnapshotName file) =>
        new(file, stored.ReadInfo(file) is { } info ? BackupTime.Of(info) : null);

    /// <summary>
    /// Updates the metrics of the last saved revision and its time. They stay unchanged until the series has a base snapshot,
    /// because changes cannot be restored without one.
    /// </summary>
    private void ReportSaved()
    {
        if (NewestBase is not null)
        {
            report.Revision.Set(Saved);
            report.SavedAt.Set(_savedUntil / 1e3);
        }
    }

    /// <param name="Begun">When the snapshot was begun; null if its info file is missing or damaged.</param>
    public sealed record SavedBase(BaseSnapshotName File, BackupTime? Begun);
}
