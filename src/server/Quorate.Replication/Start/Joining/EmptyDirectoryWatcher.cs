using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;

namespace Quorate.Replication.Start.Joining;

/// <summary>Watches the directory of a member without data, into which a disk may be mounted or a snapshot restored.</summary>
internal sealed class EmptyDirectoryWatcher
{
    /// <summary>
    /// How long the files must stay unchanged before they count as complete. Their change times alone are not enough, because the
    /// clock of a file server can be behind.
    /// </summary>
    private static readonly TimeSpan s_quietTime = TimeSpan.FromSeconds(3);

    private readonly IFileSystem _files;
    private readonly TimeProvider _time;
    private readonly Func<string, DateTimeOffset>? _getChangeTime;
    private readonly string _dataDirectory;
    private readonly string _logDirectory;
    private readonly long _startTimestamp;
    private readonly Lock _gate = new();
    private DateTimeOffset _start;

    /// <summary>
    /// The files that were there when watching began, such as an empty database from an interrupted first start. They do not
    /// count as data.
    /// </summary>
    private volatile Entry[] _leftovers;

    /// <param name="getChangeTime">Returns when a file last changed. Null for a simulated disk, which keeps no times.</param>
    public EmptyDirectoryWatcher(IFileSystem files, string dataDirectory, string logDirectory, TimeProvider time,
        Func<string, DateTimeOffset>? getChangeTime = null)
    {
        (_files, _dataDirectory, _logDirectory) = (files, dataDirectory, logDirectory);
        (_time, _getChangeTime, _start, _startTimestamp) = (time, getChangeTime, time.GetUtcNow(), time.GetTimestamp());
        _leftovers = List() ?? [];
    }

    /// <summary>
    /// Whether the directory may now hold a member's data: it has a write-ahead log or a new or changed file, a restore into it
    /// is unfinished, or it cannot be inspected. Any thread may read it.
    /// </summary>
    public bool HasData => List() is not { } entries || entries.Any(each => each.IsLog) || entries.Except(_leftovers).Any();

    /// <summary>
    /// Whether the last <see cref="IsCompleteOrGoneAsync"/> found a complete data directory, from which the member may start. If
    /// it did not, the next attempt to start must reuse this instance, which remembers when watching began.
    /// </summary>
    public bool IsComplete { get; private set; }

    private string SnapshotDirectory => $"{_dataDirectory}/member/snap";

    /// <summary>Begins to watch a directory of the local file system.</summary>
    public static EmptyDirectoryWatcher OnThisHost(string dataDirectory, string logDirectory) =>
        new(LocalFileSystem.Instance, dataDirectory, logDirectory, TimeProvider.System,
            path => Posix.GetChangeTime(path) ?? DateTimeOffset.MaxValue);

    /// <summary>
    /// If the directory has only the files that were there when watching began, runs a check that these hold no data. The check
    /// may modify them, so their sizes and times are recorded again afterwards.
    /// </summary>
    public void CheckLeftovers(Action check)
    {
        if (_leftovers.Length > 0 && !HasData)
        {
            check();
            _leftovers = [.. (List() ?? []).IntersectBy(_leftovers.Select(each => each.Path), each => each.Path)];
        }
    }

    /// <exception cref="DataAppearedException">The directory is no longer empty.</exception>
    public void Check()
    {
        if (HasData)
        {
            throw new DataAppearedException();
        }
    }

    /// <summary>
    /// Returns whether the start may be repeated, because the files that have appeared are either complete or gone again. A
    /// member that votes with half of its log can lose acknowledged writes, and a copy into the directory may have paused or
    /// failed. So files count as complete only if they were last changed before watching began. That is true of a disk that was
    /// mounted or a directory that was renamed, and never of a copy in progress.
    /// </summary>
    public async Task<bool> IsCompleteOrGoneAsync(CancellationToken cancellation)
    {
        Entry[]? before = List();
        await _time.PauseAsync(s_quietTime, cancellation).ConfigureAwait(false);
        IsComplete = before is not null && List() is { } after && before.SequenceEqual(after) && IsOldMember(after);
        return IsComplete || !HasData;
    }

    private bool IsOldMember(Entry[] entries) =>
        entries.Any(each => each.IsLog) && entries.Any(each => each.Path == $"{SnapshotDirectory}/db")
        && !entries.Select(each => each.Path).Append(_logDirectory).Append(SnapshotDirectory)
            .Any(path => _getChangeTime?.Invoke(path) >= UpdateStart());

    /// <summary>
    /// Returns the time at which watching began, by the system clock. If that clock is set back, the result moves back with it
    /// and never forward again. Otherwise a file that is written afterwards could seem older than the start.
    /// </summary>
    private DateTimeOffset UpdateStart()
    {
        lock (_gate)
        {
            DateTimeOffset implied = _time.GetUtcNow() - _time.GetElapsedTime(_startTimestamp);
            if (implied < _start)
            {
                _start = implied;
            }

            return _start;
        }
    }

    /// <summary>
    /// Returns the files of the log and the database; null if a restore into the directory is unfinished, or if the files cannot
    /// be read, as when access is denied.
    /// </summary>
    private Entry[]? List()
    {
        UpdateStart();
        try
        {
            // The log's directory may hold unrelated files, so select by name. The test is for ".wal" anywhere in the name, which
            // also matches the temporary files that rsync uses while it copies the log.
            return ListNames(_dataDirectory).Contains(RestoredMember.UnfinishedDirectory) ? null
                : [.. ListNames(_logDirectory).Where(name => name.Contains(".wal", StringComparison.Ordinal))
                    .Select(name => $"{_logDirectory}/{name}")
                    .Concat(ListNames(SnapshotDirectory).Select(name => $"{SnapshotDirectory}/{name}"))
                    .Where(path => !_files.DirectoryExists(path)).Select(Describe)];
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <remarks>
    /// It catches the exception instead of testing whether the directory exists. Such a test would report a directory that this
    /// process may not access as absent, and so as empty.
    /// </remarks>
    private IReadOnlyList<string> ListNames(string directory)
    {
        try
        {
            return _files.List(directory);
        }
        catch (IOException error) when (error is DirectoryNotFoundException or { InnerException: DirectoryNotFoundException })
        {
            return [];
        }
    }

    private Entry Describe(string path)
    {
        using IFile file = _files.Open(path, OpenMode.Read);
        return new Entry(path, file.Length, _getChangeTime?.Invoke(path));
    }

    private sealed record Entry(string Path, long Length, DateTimeOffset? Changed)
    {
        public bool IsLog => Path.EndsWith(".wal", StringComparison.Ordinal);
    }
}
