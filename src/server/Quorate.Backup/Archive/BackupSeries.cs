using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Archive;

/// <summary>
/// A part of a cluster's history without a gap, as one listing shows it: base snapshots, and segments with the changes. Each
/// revision from the first base on can be restored.
/// </summary>
internal sealed class BackupSeries
{
    /// <summary>
    /// The maximum number of segments that are opened in advance, concurrently, because each request to an object store has a
    /// high latency.
    /// </summary>
    private const int OpenedAhead = 8;

    /// <summary>
    /// A segment above this size in bytes is not opened in advance, because the server might close a download that is not read.
    /// </summary>
    private const long SmallFile = 1 << 20;

    private readonly int _lastSegment;
    private bool? _isAccepted;

    /// <param name="files">The stored length of each file, by its name within the series.</param>
    public BackupSeries(IBackupStore store, int number, IReadOnlyDictionary<string, long> files)
    {
        (Store, Number, Files) = (store, number, files);

        // An expiry marker counts only if its content is intact, which IsGenuine checks. That is not necessary if the marker is
        // the only file, because the whole series has then expired and been deleted.
        Expiries = [.. files.Keys.Select(ParseExpiry).OfType<ExpiryMarker>()
            .Where(expiry => files.Count == 1 || IsGenuine(expiry.Name))
            .OrderBy(expiry => (expiry.First.Revision, expiry.First.Number))];
        Current = [.. files.Keys.Where(name => Expiries is not [.., var last] || !last.Covers(name))];
        Bases = [.. Current.Where(name => name.EndsWith(FileNames.SnapshotSuffix, StringComparison.Ordinal))
            .Select(BaseSnapshotName.Parse).OfType<BaseSnapshotName>().OrderBy(file => (file.Revision, file.Number))];
        Segments = SegmentSorter.Arrange(Current.Select(ParseSegment).OfType<Segment>());
        _lastSegment = Segments.LastOrDefault(segment => !segment.IsOld).Number;
        LastNumber = Current.Select(name => FileNames.Parse(name) is (FileNames.Stopped, [var last]) ? (int)last : 0)
            .Concat(Bases.Select(file => file.Number)).Append(_lastSegment).Max();
    }

    public IBackupStore Store { get; }

    public int Number { get; }

    public string Name => FileNames.OfHistory(Number);

    public string Path => Store.PathOf(Name);

    /// <summary>The stored length of each file by its name, including files that have expired but are not yet deleted.</summary>
    public IReadOnlyDictionary<string, long> Files { get; }

    /// <summary>The names of the files that have not expired.</summary>
    public IReadOnlyList<string> Current { get; }

    /// <summary>The expiry markers of the series, oldest first.</summary>
    public IReadOnlyList<ExpiryMarker> Expiries { get; }

    /// <summary>The base snapshots that have not expired, oldest first.</summary>
    public IReadOnlyList<BaseSnapshotName> Bases { get; }

    /// <summary>
    /// The segments that have not expired, oldest first. Two may overlap, if a write that seemed to have failed took effect
    /// later, or after a rollback to an older release (see <see cref="SegmentSorter"/>).
    /// </summary>
    public IReadOnlyList<Segment> Segments { get; }

    /// <summary>
    /// The highest segment number in the name of any segment, base snapshot or stop marker that has not expired; 0 if no such
    /// name has a number. The segment with that number was written, but may be missing now.
    /// </summary>
    public int LastNumber { get; }

    /// <summary>Whether the operator has said that this series replaces those before it.</summary>
    public bool IsAccepted => _isAccepted ??= Files.ContainsKey(FileNames.Accepted) && IsGenuine(FileNames.Accepted);

    /// <summary>The last revision that the series contains, in a segment or in a base snapshot; 0 if it has neither.</summary>
    public long End => Math.Max(Segments is [.., var segment] ? segment.Through : 0, Bases is [.., var file] ? file.Revision : 0);

    /// <summary>
    /// Describes the segments that are missing at the end of the series; null if none is known to be missing. A base snapshot is
    /// saved only after the changes up to its revision, so a snapshot beyond the last segment proves a loss. So does a file name
    /// with a higher segment number (<c>LastNumber</c>) than that of the last existing segment.
    /// </summary>
    public string? MissingEnd => Segments switch
    {
        [] => "all its segments are missing",
        [.., var last] when last.Through < End || _lastSegment < LastNumber => $"the segments after {last.Name} are missing",
        _ => null,
    };

    /// <summary>
    /// The header record of the newest intact segment, or else of a snapshot's info file. It names the cluster of the series. It
    /// is empty if all these files are damaged.
    /// </summary>
    public FileHead Head => field ??= Segments.OrderBy(segment => segment.Number).Select(segment => segment.Name).Reverse()
        .Concat(Bases.Select(file => file.InfoName)).Select(name => TryRead(name, record => record.Head is not null)?.Head)
        .FirstOrDefault(head => head is not null) ?? new();

    public string PathOf(string name) => Store.PathOf($"{Name}/{name}");

    /// <summary>
    /// Returns the series as it was when the segment with the given number was its last one. It leaves out the segments, base
    /// snapshots and stop markers whose names have a higher segment number, but keeps all expiry markers.
    /// </summary>
    public BackupSeries Until(int number) => new(Store, Number, Files.Where(file => FileNames.Parse(file.Key) switch
    {
        (FileNames.Changes, [_, _, var own, _, _]) => own <= number,
        (FileNames.Stopped, [var own]) => own <= number,
        _ => BaseSnapshotName.Parse(file.Key) is not { } other || other.Number <= number,
    }).ToDictionary());

    /// <exception cref="DamagedBackupException">The file does not exist.</exception>
    public Stream Open(string name)
    {
        try
        {
            return Store.Open($"{Name}/{name}");
        }
        catch (FileNotFoundException)
        {
            throw new DamagedBackupException(PathOf(name), "it is missing");
        }
    }

    /// <inheritdoc cref="RecordFile.Read"/>
    public IEnumerable<Record> Read(string name, bool needsData = true) =>
        RecordFile.Read(Open(name), PathOf(name), needsData);

    /// <summary>Reads segments in their order. The records of each must be enumerated once, before the next is taken.</summary>
    public IEnumerable<(Segment Segment, IEnumerable<Record> Records)> Read(IReadOnlyList<Segment> segments)
    {
        var opened = new Queue<Task<Stream>?>();
        try
        {
            for (int index = 0; index < segments.Count; index++)
            {
                // Open more segments in advance the more have been read, up to OpenedAhead. The first segment is opened alone,
                // because most searches need no other.
                while (opened.Count <= Math.Min(index, OpenedAhead) && index + opened.Count < segments.Count)
                {
                    string name = segments[index + opened.Count].Name;
                    opened.Enqueue(opened.Count == 0 || Files[name] > SmallFile ? null : Task.Factory.StartNew(() => Open(name),
                        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
                }

                yield return (segments[index], Read(segments[index].Name, opened.Dequeue()));
            }
        }
        finally
        {
            foreach (Task<Stream> unused in opened.OfType<Task<Stream>>())
            {
                _ = unused.ContinueWith(task => task.Result.Dispose(), CancellationToken.None,
                    TaskContinuationOptions.OnlyOnRanToCompletion, TaskScheduler.Default);
            }
        }
    }

    /// <summary>
    /// Returns the record that describes a base snapshot, with the time at which the snapshot was begun; null if its info file is
    /// missing or damaged.
    /// </summary>
    public Record? ReadInfo(BaseSnapshotName file, bool needsData = false) =>
        TryRead(file.InfoName, record => record.Base is not null, needsData);

    /// <summary>
    /// Returns the last record of a file that <c>isWanted</c> accepts; null if there is none, or the file is missing or damaged.
    /// </summary>
    public Record? TryRead(string name, Func<Record, bool> isWanted, bool needsData = false)
    {
        try
        {
            return Read(name, needsData).LastOrDefault(isWanted);
        }
        catch (DamagedBackupException)
        {
            return null;
        }
    }

    /// <summary>Returns the position that the last existing segment records at its end, with the time of that record.</summary>
    /// <exception cref="DamagedBackupException">There is no segment, or the last one cannot be read.</exception>
    public (Position Position, BackupTime Time) ReadEnd()
    {
        Segment last = Segments is [.., var newest] ? newest : throw new DamagedBackupException(Path, MissingEnd!);
        if (last.IsOld)
        {
            return ReadOldEnd();
        }

        return Read(last.Name, needsData: false).LastOrDefault() is { Position: { } position } record
            ? (position, BackupTime.Of(record))
            : throw new DamagedBackupException(PathOf(last.Name), "its last record is not a position");
    }

    private static ExpiryMarker? ParseExpiry(string name) =>
        FileNames.Parse(name) is (FileNames.Expired, [var revision, var number, var steady])
            ? new ExpiryMarker(new BaseSnapshotName(revision, (int)number), steady)
            : null;

    private static Segment? ParseSegment(string name)
    {
        Segment? segment = FileNames.Parse(name) switch
        {
            (FileNames.Changes, [var after, var through]) => new Segment(after, through),
            (FileNames.Changes, [var after, var through, var number, var from, var to]) =>
                new Segment(after, through, (int)number, from, to),
            _ => null,
        };
        return segment?.Name == name ? segment : null;
    }

    /// <summary>
    /// Returns the path of a file in a format that this version does not know, and that may hold a later state than the files it
    /// can read; null if there is none.
    /// </summary>
    public string? FindLaterFormat()
    {
        long end = Expiries.Any(expiry => expiry.First == ExpiryMarker.Nothing) ? long.MaxValue : End;
        return Files.Keys.Where(name => FileNames.IsOfLaterFormat(name, end)).Select(PathOf).FirstOrDefault();
    }

    /// <summary>
    /// Whether an expiry marker, or the file that marks a series as accepted, is intact. Both let other files expire, so a name
    /// alone is not trusted. In an encrypted backup, only the content shows that a holder of the key wrote the file under this
    /// name.
    /// </summary>
    private bool IsGenuine(string name)
    {
        try
        {
            return TryRead(name, record => record.Head is not null) is not null;
        }
        catch (UnauthorizedAccessException)
        {
            // Root may have left an unreadable marker in the folder of a service user. Ignore the marker, because that must not
            // stop the backup.
            return false;
        }
    }

    private IEnumerable<Record> Read(string name, Task<Stream>? opened)
    {
        foreach (Record record in opened is null ? Read(name) : RecordFile.Read(opened.GetAwaiter().GetResult(), PathOf(name)))
        {
            yield return record;
        }
    }

    /// <summary>
    /// Like <c>ReadEnd</c>, for segments of the old format, which record no position. The position is computed from the last
    /// segment with changes and the empty ones after it.
    /// </summary>
    private (Position Position, BackupTime Time) ReadOldEnd()
    {
        var position = new Position { Revision = Segments[^1].Through, Sample = new Sample() };
        position.Base = Bases is [.., var newest] ? newest.Name : "";
        foreach (Record record in Segments.Where(segment => segment.Through == position.Revision).Distinct()
            .SelectMany(segment => Read(segment.Name)))
        {
            position.CompleteUntil = record.Time;
            position.Term = Math.Max(position.Term, record.Followed?.Term ?? 0);
            position.Sample = ClusterFingerprint.After(position.Sample, record.Changes?.Events ?? []);
        }

        return (position, new BackupTime(position.CompleteUntil, position.CompleteUntil));
    }
}
