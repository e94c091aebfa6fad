using Quorate.Storage.Files;

namespace Quorate.Backup.Stores;

/// <summary>Creates and syncs files and directories, and tolerates network file systems that cannot sync a directory.</summary>
internal static class FolderOperations
{
    /// <summary>
    /// The error EINVAL, which a file system returns if it cannot sync directories. Older clients for Windows shares do that.
    /// </summary>
    private const int InvalidArgument = 22;

    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    /// <summary>
    /// Creates a file for writing, or empties the one that is there. Except on Windows, only its owner may read a new file, since
    /// it may hold the secrets of a cluster.
    /// </summary>
    public static FileStream Create(string path)
    {
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, BufferSize = 1 << 16 };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        return new FileStream(path, options);
    }

    /// <summary>Makes a directory with its parents, whose names are durable as far as the file system can do that.</summary>
    public static void CreateDirectory(string path)
    {
        if (!Directory.Exists(path))
        {
            string parent = Path.GetDirectoryName(Path.GetFullPath(path))!;
            CreateDirectory(parent);
            s_files.CreateDirectory(path);
            SyncNames(parent);
        }
    }

    /// <summary>Makes the names in a directory durable, as far as the file system can do that.</summary>
    public static void SyncNames(string directory)
    {
        try
        {
            s_files.SyncDirectory(directory);
        }
        catch (IOException error) when (FileErrors.HasCode(error, InvalidArgument))
        {
            // The file system cannot sync directories. The server of the share decides when the names are durable.
        }
        catch (IOException error) when (error.InnerException is UnauthorizedAccessException)
        {
            // This user may not open the directory, so it cannot be synced. That is tolerated, because it is not a directory that
            // this user has created, but one that existed before, such as the parent of a backup's folder.
        }
    }

    /// <summary>
    /// Runs a cleanup step, such as closing or deleting a file, and ignores I/O and permission errors. If an unfinished file of a
    /// backup's folder stays behind, the next backup that claims the folder removes it.
    /// </summary>
    public static void TryCleanUp(Action step)
    {
        try
        {
            step();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A failed cleanup must neither fail the caller's work nor hide the error that made the cleanup necessary.
        }
    }
}
