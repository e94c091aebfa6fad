using System.Globalization;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Files;

namespace Quorate.Backup.Archive;

/// <summary>
/// A part of a cluster's history without a gap, in a directory: snapshots ("base-REVISION.db", what is known of them in
/// "base-REVISION.info") and segments with the changes after one revision through another ("changes-AFTER-THROUGH"). Each
/// revision from the first base on can be restored.
/// </summary>
internal sealed class BackupHistory
{
    public const string UnfinishedBase = "base.part";
    public const string UnfinishedInfo = "info.part";
    public const string UnfinishedSegment = "changes.part";

    /// <summary>Files that are being made; those of an interrupted backup are of no use.</summary>
    public static readonly IReadOnlyList<string> Unfinished = [UnfinishedBase, UnfinishedInfo, UnfinishedSegment];

    private const string BasePrefix = "base-";
    private const string SegmentPrefix = "changes-";
    private const string BaseSuffix = ".db";
    private const string InfoSuffix = ".info";

    private BackupHistory(string path, IReadOnlyList<long> bases, IReadOnlyList<Segment> segments,
        IReadOnlyList<string> superseded)
    {
        (Path, Bases, Segments, Superseded) = (path, bases, segments, superseded);
    }

    public string Path { get; }

    public string Name => System.IO.Path.GetFileName(Path);

    /// <summary>From the newest whole segment, or else from a base; 0 if all are damaged.</summary>
    public ulong ClusterId => field != 0 ? field : field = FindClusterId();

    /// <summary>The revisions of the snapshots, ascending.</summary>
    public IReadOnlyList<long> Bases { get; }

    /// <summary>In the order of their revisions; none only if files were lost.</summary>
    public IReadOnlyList<Segment> Segments { get; }

    /// <summary>Paths of segments whose changes are in later ones too.</summary>
    public IReadOnlyList<string> Superseded { get; }

    /// <summary>The last revision that is here, in a segment or in a base.</summary>
    public long End => Math.Max(Segments.Count > 0 ? Segments[^1].Through : 0, Bases.Count > 0 ? Bases[^1] : 0);

    /// <summary>
    /// Says which segments were lost at the end; null if none is known to be. A base is saved only after the changes up to it.
    /// </summary>
    public string? MissingEnd => Segments.Count > 0 && Segments[^1].Through == End ? null
        : $"its {SegmentPrefix}* files after revision {(Segments.Count > 0 ? Segments[^1].Through : Bases[0])} are missing; "
            + $"the base snapshot of revision {End} can still be restored";

    /// <summary>Null if there is neither a segment nor a base: the making of the directory was interrupted.</summary>
    public static BackupHistory? Load(string path)
    {
        var bases = new List<long>();
        var all = new List<Segment>();
        foreach (string name in LocalFileSystem.Instance.List(path))
        {
            if (name.StartsWith(BasePrefix, StringComparison.Ordinal) && name.EndsWith(BaseSuffix, StringComparison.Ordinal)
                && TryNumber(name[BasePrefix.Length..^BaseSuffix.Length], out long revision))
            {
                bases.Add(revision);
            }
            else if (name.StartsWith(SegmentPrefix, StringComparison.Ordinal)
                && name[SegmentPrefix.Length..].Split('-') is [var after, var through]
                && TryNumber(after, out long first) && TryNumber(through, out long last))
            {
                all.Add(new Segment(first, last));
            }
        }

        var segments = new List<Segment>();
        var superseded = new List<string>();
        foreach (Segment each in all.OrderBy(segment => segment.After).ThenByDescending(segment => segment.Through))
        {
            if (segments.Count > 0 && each.After < segments[^1].Through && each.Through <= segments[^1].Through)
            {
                superseded.Add($"{path}/{each.Name}");
            }
            else
            {
                segments.Add(each);
            }
        }

        return segments.Count + bases.Count == 0 ? null : new BackupHistory(path, [.. bases.Order()], segments, superseded);
    }

    public string PathOf(Segment segment) => $"{Path}/{segment.Name}";

    public string PathOfBase(long revision) => $"{Path}/{BasePrefix}{Text(revision)}{BaseSuffix}";

    public string PathOfInfo(long revision) => $"{Path}/{BasePrefix}{Text(revision)}{InfoSuffix}";

    /// <summary>The records of a segment; of a longer one if a running backup has put that in its place.</summary>
    /// <exception cref="DamagedBackupException">It cannot be read.</exception>
    public (Segment Segment, IEnumerable<Record> Records) Read(Segment segment)
    {
        while (true)
        {
            try
            {
                return (segment, RecordReader.Read(PathOf(segment)));
            }
            catch (FileNotFoundException)
            {
                Segment missing = segment;
                segment = (Load(Path)?.Segments ?? []).Cast<Segment?>()
                    .FirstOrDefault(other => other!.Value.After == missing.After && other != missing)
                    ?? throw new DamagedBackupException(PathOf(missing), "it was removed");
            }
        }
    }

    /// <summary>What is known of a snapshot, with the time when it was begun; null if that was lost or is damaged.</summary>
    public Record? ReadInfo(long revision)
    {
        try
        {
            return RecordReader.Read(PathOfInfo(revision)).FirstOrDefault(record => record.Base is not null);
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>How far the cluster was followed.</summary>
    /// <exception cref="DamagedBackupException">The last segments cannot be read.</exception>
    public HistoryEnd ReadEnd()
    {
        if (MissingEnd is { } missing)
        {
            throw new DamagedBackupException(Path, missing);
        }

        long time = 0;
        ulong term = 0;
        var last = new RevisionFingerprint();
        for (int index = Segments.Count - 1; index >= 0 && last.Revision == 0 && Segments[index].Through == End; index--)
        {
            long newest = 0;
            foreach (Record record in Read(Segments[index]).Records)
            {
                newest = record.Time;
                term = Math.Max(term, record.Followed?.Term ?? 0);
                foreach (Event change in (record.Changes?.Events ?? []).Where(change => change.Kv.ModRevision == End))
                {
                    last.Add(change);
                }
            }

            time = time == 0 ? newest : time;
        }

        return new HistoryEnd(End, DateTimeOffset.FromUnixTimeMilliseconds(time), term, last);
    }

    private ulong FindClusterId()
    {
        foreach (Segment segment in Segments.Reverse())
        {
            try
            {
                return Read(segment).Records.First().Head.ClusterId;
            }
            catch (DamagedBackupException)
            {
                // Another one may say it.
            }
        }

        return Bases.Where(revision => ReadInfo(revision) is not null)
            .Select(revision => RecordReader.ReadHead(PathOfInfo(revision)).Head.ClusterId).FirstOrDefault();
    }

    private static string Text(long revision) => revision.ToString("D12", CultureInfo.InvariantCulture);

    private static bool TryNumber(string text, out long number) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number);

    /// <summary>A file with the changes after one revision through another.</summary>
    public readonly record struct Segment(long After, long Through)
    {
        public string Name => $"{SegmentPrefix}{Text(After)}-{Text(Through)}";
    }
}
