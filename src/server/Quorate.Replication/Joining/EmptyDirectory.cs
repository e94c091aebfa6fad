using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Joining;

/// <summary>Watches the directory of a member without data, into which a disk may be mounted or a snapshot restored.</summary>
internal sealed class EmptyDirectory(MemberOptions options)
{
    /// <summary>A member must not start from files that are still being copied.</summary>
    private static readonly TimeSpan s_quietTime = TimeSpan.FromSeconds(3);

    private readonly IFileSystem _files = options.Files;

    /// <summary>An interrupted first start leaves an empty database.</summary>
    private readonly bool _hadDatabase = options.Files.FileExists(options.DatabasePath);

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

    /// <summary>Completes when the files have stopped changing.</summary>
    public async Task WaitUntilQuietAsync(CancellationToken cancellation)
    {
        string? before;
        do
        {
            before = ListFiles();
            await options.Time.PauseAsync(s_quietTime, cancellation).ConfigureAwait(false);
        }
        while (before is null || before != ListFiles());
    }

    /// <summary>Returns the names and sizes; null if a file was renamed or deleted meanwhile.</summary>
    private string? ListFiles()
    {
        try
        {
            return string.Join('\n', ((string[])[options.LogDirectory, options.SnapshotDirectory]).Where(_files.DirectoryExists)
                .SelectMany(directory => _files.List(directory).Select(name => $"{directory}/{name}")).Where(_files.FileExists)
                .Select(path =>
                {
                    using IFile file = _files.Open(path, OpenMode.Read);
                    return $"{path} {file.Length}";
                }));
        }
        catch (IOException error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }
}
