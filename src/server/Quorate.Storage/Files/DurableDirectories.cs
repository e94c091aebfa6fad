using System.ComponentModel;

namespace Quorate.Storage.Files;

/// <summary>Creation of directories that survive a crash of the machine.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class DurableDirectories
{
    /// <summary>
    /// Creates a directory and its parents, and makes their names durable by syncing each parent. Without that, a crash could
    /// lose the directory and all synced files in it.
    /// </summary>
    public static void CreateDurableDirectory(this IFileSystem files, string path)
    {
        string parent = ParentOf(path);
        if (path.Length == 0 || path == parent || files.DirectoryExists(path))
        {
            return;
        }

        files.CreateDurableDirectory(parent);
        files.CreateDirectory(path);
        files.SyncDirectory(parent);
    }

    /// <summary>
    /// Makes the name of an existing directory durable, because the process that created it may have ended before it could do
    /// that. If the parent directory is not accessible, an administrator must have created the directory earlier, so nothing is
    /// left to do.
    /// </summary>
    public static void SyncName(this IFileSystem files, string path)
    {
        try
        {
            files.SyncDirectory(ParentOf(path));
        }
        catch (IOException error) when (error.InnerException is UnauthorizedAccessException)
        {
            // Nothing to do, see above.
        }
    }

    private static string ParentOf(string path) => path.TrimEnd('/').LastIndexOf('/') switch
    {
        < 0 => ".",
        0 => "/",
        int slash => path[..slash],
    };
}
