namespace Quorate.Storage.Files;

/// <summary>Creation of directories that survive a crash of the machine.</summary>
internal static class DurableDirectories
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
        if (!files.TrySyncParent(path) || OperatingSystem.IsWindows())
        {
            // Sync the new directory itself if its parent may not be opened, and always on Windows. (There, users may create a
            // directory in C:\, but may not open C:\ to flush it.) A file system with a journal, such as NTFS or ext4, then
            // writes the directory's name too.
            files.SyncDirectory(path);
        }
    }

    /// <summary>
    /// Makes the name of an existing directory durable, because the process that created it may have ended before it could do
    /// that. If the parent directory is not accessible, an administrator must have created the directory earlier, so nothing is
    /// left to do.
    /// </summary>
    public static void SyncName(this IFileSystem files, string path) => files.TrySyncParent(path);

    /// <summary>Returns the directory that contains a path, or the path itself if it is a root.</summary>
    internal static string ParentOf(string path)
    {
        string trimmed = path.TrimEnd('/', Path.DirectorySeparatorChar);
        int slash = trimmed.AsSpan().LastIndexOfAny('/', Path.DirectorySeparatorChar);
        int root = Path.GetPathRoot(path.AsSpan()).Length;
        return slash < 0 && root == 0 ? "." : path[..Math.Max(slash, root)];
    }

    /// <summary>
    /// Syncs the directory that contains a path, which makes the path's name durable. Returns false if this user may not open
    /// that directory.
    /// </summary>
    private static bool TrySyncParent(this IFileSystem files, string path)
    {
        try
        {
            files.SyncDirectory(ParentOf(path));
            return true;
        }
        catch (IOException error) when (error.InnerException is UnauthorizedAccessException)
        {
            return false;
        }
    }
}
