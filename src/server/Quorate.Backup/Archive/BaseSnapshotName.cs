namespace Quorate.Backup.Archive;

/// <summary>Identifies a base snapshot, and the info file beside it that describes the snapshot.</summary>
/// <param name="Number">The number of the segment after which the snapshot was saved; 0 for files of the old format.</param>
internal readonly record struct BaseSnapshotName(long Revision, int Number)
{
    public string Name => Stem + FileNames.SnapshotSuffix;

    public string InfoName => Stem + FileNames.InfoSuffix;

    private string Stem =>
        $"{FileNames.Base}-{FileNames.Revision(Revision)}{(Number == 0 ? "" : $"-{FileNames.Number(Number)}")}";

    /// <summary>Parses the name of a snapshot or of its info file. Returns null for any other name.</summary>
    public static BaseSnapshotName? Parse(string name) =>
        Path.GetExtension(name) is not (FileNames.SnapshotSuffix or FileNames.InfoSuffix) ? null
        : FileNames.Parse(Path.GetFileNameWithoutExtension(name)) switch
        {
            (FileNames.Base, [var revision]) => new BaseSnapshotName(revision, 0),
            (FileNames.Base, [var revision, var number]) => new BaseSnapshotName(revision, (int)number),
            _ => null,
        };
}
