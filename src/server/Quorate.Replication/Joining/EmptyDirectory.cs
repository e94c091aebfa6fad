using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Joining;

/// <summary>Watches the directory of a member without data, into which a disk may be mounted or a snapshot restored.</summary>
internal sealed class EmptyDirectory
{
    /// <summary>The clock of a file server can be behind, so the files are also watched for a while.</summary>
    private static readonly TimeSpan s_quietTime = TimeSpan.FromSeconds(3);

    private readonly IFileSystem _files;
    private readonly TimeProvider _time;
    private readonly Func<string, DateTimeOffset>? _getChangeTime;
    private readonly string _dataDirectory;
    private readonly string _logDirectory;
    private readonly (DateTimeOffset Time, long Timestamp) _start;

    /// <summary>What an interrupted first start has left, such as an empty database.</summary>
    private volatile Entry[] _leftovers;

    /// <param name="getChangeTime">Returns when a file last changed. Null for a simulated disk, which keeps no times.</param>
    public EmptyDirectory(IFileSystem files, string dataDirectory, string logDirectory, TimeProvider time,
        Func<string, DateTimeOffset>? getChangeTime = null)
    {
        (_files, _dataDirectory, _logDirectory) = (files, dataDirectory, logDirectory);
        (_time, _getChangeTime, _start) = (time, getChangeTime, (time.GetUtcNow(), time.GetTimestamp()));
        _leftovers = List() ?? [];
    }

    /// <summary>Any new file counts, and so does a directory that cannot be inspected. Any thread may read it.</summary>
    public bool HasData => List() is not { } entries || entries.Any(each => each.IsLog) || entries.Except(_leftovers).Any();

    private string SnapshotDirectory => $"{_dataDirectory}/member/snap";

    /// <summary>Begins to watch a directory on this host; returns null if it has a log.</summary>
    public static EmptyDirectory? Find(string dataDirectory, string logDirectory) =>
        WriteAheadLog.Exists(LocalFileSystem.Instance, logDirectory) ? null
            : new(LocalFileSystem.Instance, dataDirectory, logDirectory, TimeProvider.System,
                path => Posix.GetChangeTime(path) ?? DateTimeOffset.MaxValue);

    /// <summary>Runs a check that the leftovers hold no data. It may touch them.</summary>
    public void CheckLeftovers(Action check)
    {
        if (_leftovers.Length > 0 && !HasData)
        {
            check();
            _leftovers = List() ?? [];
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
    /// Whether the start may be repeated. A member that votes with half of its log loses acknowledged writes, and a copy can
    /// pause or fail. So only files that have not changed since this start count as complete, as after a mount or a rename.
    /// </summary>
    public async Task<bool> IsCompleteOrGoneAsync(CancellationToken cancellation)
    {
        Entry[]? before = List();
        await _time.PauseAsync(s_quietTime, cancellation).ConfigureAwait(false);
        return !HasData || (before is not null && List() is { } after && before.SequenceEqual(after) && IsOldMember(after));
    }

    private bool IsOldMember(Entry[] entries)
    {
        // The clock may have been set in either direction since the start, so both readings of that moment have to agree.
        DateTimeOffset startByNewClock = _time.GetUtcNow() - _time.GetElapsedTime(_start.Timestamp);
        return entries.Any(each => each.IsLog) && entries.Any(each => each.Path == $"{SnapshotDirectory}/db")
            && !entries.Select(each => each.Path).Append(_logDirectory).Append(SnapshotDirectory)
                .Select(path => _getChangeTime?.Invoke(path)).Any(time => time >= _start.Time || time >= startByNewClock);
    }

    /// <summary>Returns the files of the log and the database; null if a restore is unfinished, or access is denied.</summary>
    private Entry[]? List()
    {
        try
        {
            // The children of an unreadable directory only seem to be missing.
            _ = Names($"{_dataDirectory}/member");
            return Names(_dataDirectory).Contains(RestoredMember.UnfinishedDirectory) ? null
                : [.. ((string[])[_logDirectory, SnapshotDirectory])
                    .SelectMany(directory => Names(directory).Select(name => $"{directory}/{name}"))
                    .Where(_files.FileExists).Select(Describe)];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        IReadOnlyList<string> Names(string directory) => _files.DirectoryExists(directory) ? _files.List(directory) : [];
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
