namespace Quorate.Backup.Archive;

/// <summary>
/// A marker file which says that all files before a base snapshot are no longer part of the backup. Without it, their absence
/// would look like damage. Unless the store is full, they are deleted only after a grace period. So a copy of the backup that is
/// made within that period has either the marker or all of those files, in whatever order it copies them.
/// </summary>
/// <param name="First">The first base snapshot that stays.</param>
/// <param name="Steady">When the marker was written, in milliseconds by the backup's steady clock (<c>BackupTime</c>).</param>
internal readonly record struct ExpiryMarker(BaseSnapshotName First, long Steady)
{
    /// <summary>
    /// The value of <c>First</c> if no snapshot stays, because the whole series has expired. It sorts after all real snapshots.
    /// </summary>
    public static BaseSnapshotName Nothing { get; } = new(long.MaxValue, 0);

    public string Name => $"{FileNames.Expired}-{FileNames.Revision(First.Revision)}-{FileNames.Number(First.Number)}-{Steady}";

    /// <summary>Whether this marker declares a file of its series expired.</summary>
    public bool Covers(string name) => FileNames.Parse(name) switch
    {
        (FileNames.Changes, [_, var through]) => IsBefore(through, 0),
        (FileNames.Changes, [_, var through, var number, _, _]) => IsBefore(through, number),
        (FileNames.Expired, [var revision, var number, _]) => IsBefore(revision, number),
        (FileNames.Stopped, [var number]) => First == Nothing || number < First.Number,
        (FileNames.Accepted, []) => First == Nothing,
        _ => BaseSnapshotName.Parse(name) is { } file && IsBefore(file.Revision, file.Number),
    };

    private bool IsBefore(long revision, long number) =>
        revision < First.Revision || (revision == First.Revision && number < First.Number);
}
