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
    private readonly long _startTimestamp;
    private readonly Lock _gate = new();
    private DateTimeOffset _start;

    /// <summary>What an interrupted first start has left, such as an empty database.</summary>
    private volatile Entry[] _leftovers;

    /// <param name="getChangeTime">Returns when a file last changed. Null for a simulated disk, which keeps no times.</param>
    public EmptyDirectory(IFileSystem files, string dataDirectory, string logDirectory, TimeProvider time,
        Func<string, DateTimeOffset>? getChangeTime = null)
    {
        (_files, _dataDirectory, _logDirectory) = (files, dataDirectory, logDirectory);
        (_time, _getChangeTime, _start, _startTimestamp) = (time, getChangeTime, time.GetUtcNow(), time.GetTimestamp());
        _leftovers = List() ?? [];
    }

    /// <summary>Any new file counts, and so does a directory that cannot be inspected. Any thread may read it.</summary>
    public bool HasData => List() is not { } entries || entries.Any(each => each.IsLog) || entries.Except(_leftovers).Any();

    /// <summary>Whether the member may start from the files. If not, its next attempt must reuse this instance.</summary>
    public bool IsComplete { get; private set; }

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
    /// Whether the start may be repeated. A member that votes with half of its log loses acknowledged writes, and a copy can
    /// pause or fail. So only files that have not changed since this start count as complete, as after a mount or a rename.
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

    /// <summary>Returns the earliest time that the clock has ever implied for the start, because it may be set back.</summary>
    private DateTimeOffset UpdateStart()
    {
        lock (_gate)
        {
            DateTimeOffset implied = _time.GetUtcNow() - _time.GetElapsedTime(_startTimestamp);
            return _start = implied < _start ? implied : _start;
        }
    }

    /// <summary>Returns the files of the log and the database; null if a restore is unfinished, or access is denied.</summary>
    private Entry[]? List()
    {
        UpdateStart();
        try
        {
            // The log may share its directory with other files. A temporary name of rsync contains the final one.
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

    /// <remarks>A test for existence would take a directory behind a missing permission for absent.</remarks>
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
