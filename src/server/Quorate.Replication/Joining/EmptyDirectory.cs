using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Joining;

/// <summary>Watches the directory of a member without data, into which a disk may be mounted or a snapshot restored.</summary>
internal sealed class EmptyDirectory(JoinSettings settings, MemberOptions options)
{
    /// <summary>The clock of a file server can be behind, so the sizes of the files are watched too.</summary>
    private static readonly TimeSpan s_quietTime = TimeSpan.FromSeconds(3);

    private readonly IFileSystem _files = options.Files;
    private readonly DateTimeOffset _since = settings.FoundEmpty?.Time ?? options.Time.GetUtcNow();

    /// <summary>An interrupted first start leaves an empty database.</summary>
    private readonly bool _hadDatabase = settings.FoundEmpty?.HadDatabase ?? options.Files.FileExists(options.DatabasePath);

    /// <summary>Any thread may read it.</summary>
    public bool HasData =>
        WriteAheadLog.Exists(_files, options.LogDirectory) || (!_hadDatabase && _files.FileExists(options.DatabasePath));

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
        string? before = ListOldFiles();
        await options.Time.PauseAsync(s_quietTime, cancellation).ConfigureAwait(false);
        return !HasData || (before is not null && before == ListOldFiles());
    }

    /// <summary>Returns the names and sizes; null if the log or the database is missing, or anything is new.</summary>
    private string? ListOldFiles()
    {
        try
        {
            if (!WriteAheadLog.Exists(_files, options.LogDirectory) || !_files.FileExists(options.DatabasePath))
            {
                return null;
            }

            string[] directories = [options.LogDirectory, options.SnapshotDirectory];
            string[] paths = [.. directories.SelectMany(each => _files.List(each).Select(name => $"{each}/{name}"))];
            return directories.Concat(paths).Any(path => settings.GetChangeTime?.Invoke(path) >= _since) ? null
                : string.Join('\n', paths.Where(_files.FileExists).Select(path =>
                {
                    using IFile file = _files.Open(path, OpenMode.Read);
                    return $"{path} {file.Length}";
                }));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
