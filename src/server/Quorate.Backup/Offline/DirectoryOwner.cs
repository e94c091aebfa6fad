using Quorate.Diagnostics.Logging;

namespace Quorate.Backup.Offline;

/// <summary>
/// The user who owns a directory in which root creates files. A member usually runs as that user, and cannot open root's files.
/// That user can replace any name in the directory with a link at any time. So the directory is kept open, and no link below it
/// is followed: only what really is in the user's directory changes its owner.
/// </summary>
internal sealed class DirectoryOwner : IDisposable
{
    private readonly PathHandle _directory;
    private readonly string? _missingName;
    private readonly string[] _earlierEntries;

    private DirectoryOwner(PathHandle directory, string? missingName)
    {
        _directory = directory;
        _missingName = missingName;
        _earlierEntries = missingName is null ? Directory.GetFileSystemEntries(directory.Path) : [];
    }

    /// <summary>
    /// Returns the owner of the directory at a path or, if there is no such directory yet, of the nearest one above it.
    /// </summary>
    /// <returns>Null unless this process runs as root on Linux and the owner is another user.</returns>
    public static DirectoryOwner? Of(string path)
    {
        if (!PathHandle.IsRootOnLinux)
        {
            return null;
        }

        string existing = Path.GetFullPath(path);
        string? missingName = null;
        while (!Directory.Exists(existing) && Path.GetDirectoryName(existing) is { } parent)
        {
            (existing, missingName) = (parent, Path.GetFileName(existing));
        }

        var directory = PathHandle.Open(existing, follows: true);
        if (directory.User != PathHandle.Root && Directory.Exists(directory.Path))
        {
            return new DirectoryOwner(directory, missingName);
        }

        directory.Dispose();
        return null;
    }

    /// <summary>
    /// Gives the directory's owner the files that root has created at the path since <see cref="Of"/> was called. A failure is
    /// only logged, because the files themselves are complete, and some containers and network file systems let nobody change an
    /// owner.
    /// </summary>
    public void Receive()
    {
        try
        {
            string directory = _directory.Path;
            foreach (string entry in _missingName is null ? Directory.GetFileSystemEntries(directory).Except(_earlierEntries)
                : [$"{directory}/{_missingName}"])
            {
                ChangeOwner(entry);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            EtcdLog.Default.Warn("the new files belong to root; give them to the member's user with chown -R",
                ("error", error.Message));
        }
    }

    public void Dispose() => _directory.Dispose();

    private void ChangeOwner(string path)
    {
        using var file = PathHandle.Open(path, follows: false);

        // Only root's files change their owner. Also skip a file with several hard links, because the user could have linked a
        // file of root from another place into this directory in order to be given it.
        if (file.User != PathHandle.Root || !(file.IsDirectory || file.Links == 1))
        {
            return;
        }

        // Change the entries of a directory before the directory itself, so that its new owner cannot replace them in the
        // meantime.
        foreach (string entry in file.IsDirectory ? Directory.GetFileSystemEntries(file.Path) : [])
        {
            ChangeOwner(entry);
        }

        file.CopyOwner(_directory);
    }
}
