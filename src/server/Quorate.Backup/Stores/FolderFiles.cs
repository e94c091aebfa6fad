using Quorate.Storage.Files;

namespace Quorate.Backup.Stores;

/// <summary>Files and directories in folders that may be mounted from elsewhere.</summary>
internal static class FolderFiles
{
    /// <summary>The answer of a file system that cannot sync directories, such as older ones for Windows' shares.</summary>
    private const int InvalidArgument = 22;

    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    /// <summary>
    /// Creates a file, or empties the one that is there. Only its owner may read it, since it has the secrets of a cluster.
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
            // The server of the share decides that.
        }
        catch (IOException error) when (error.InnerException is UnauthorizedAccessException)
        {
            // A directory that may not be read was made long ago, by somebody else.
        }
    }

    /// <summary>Runs a step that removes something unfinished. If it fails, the next claim of the folder removes that.</summary>
    public static void TryCleanUp(Action step)
    {
        try
        {
            step();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The failure that led here is the one to report.
        }
    }
}
