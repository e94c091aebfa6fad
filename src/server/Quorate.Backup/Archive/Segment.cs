namespace Quorate.Backup.Archive;

/// <summary>
/// A file with the changes of the revisions after <c>After</c>, up to and including <c>Through</c>. Its name contains all these
/// values, so a listing alone shows which segments are missing and which one covers a given time.
/// </summary>
/// <param name="Number">
/// The position of the segment in its series, from 1. Segments of the old format have 0, and no times in their names.
/// </param>
/// <param name="From">
/// The first time that the segment covers, in milliseconds by the host's clock. The clock was not set between that time and the
/// last one, <c>To</c>.
/// </param>
internal readonly record struct Segment(long After, long Through, int Number = 0, long From = 0, long To = 0)
{
    public bool IsOld => Number == 0;

    public string Name => $"{FileNames.Changes}-{FileNames.Revision(After)}-{FileNames.Revision(Through)}"
        + (IsOld ? "" : $"-{FileNames.Number(Number)}-{From}-{To}");
}
