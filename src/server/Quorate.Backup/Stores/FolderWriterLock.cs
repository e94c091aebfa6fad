using Quorate.Storage.Files;

namespace Quorate.Backup.Stores;

/// <summary>
/// The right to write to a folder. It consists of a locked file, and a directory with a random name for unfinished files. That
/// directory also proves that the folder is still the one that was claimed. If a share is unmounted, the directory vanishes, and
/// the backup does not write into the empty mount point.
/// </summary>
internal sealed class FolderWriterLock : IDisposable
{
    private const string LockFile = "lock";
    private const string UnfinishedPrefix = ".unfinished-";

    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    private readonly string _folder;
    private readonly IFile _lock;
    private Action? _released;

    private FolderWriterLock(string folder, IFile held, Action released)
    {
        (_folder, _lock, _released) = (folder, held, released);
        UnfinishedDirectory = Path.Join(folder, $"{UnfinishedPrefix}{Guid.NewGuid():N}");
    }

    public string UnfinishedDirectory { get; }

    /// <summary>
    /// Whether a name at the top of a folder is one that writers use for their lock or their unfinished files, and so is not part
    /// of the backup. Version 0.1 also used "lock.part".
    /// </summary>
    public static bool Owns(string name) =>
        name is LockFile or "lock.part" or S3WriterLock.RequestName
            || name.StartsWith(UnfinishedPrefix, StringComparison.Ordinal);

    /// <exception cref="BackupException">Another backup writes there.</exception>
    public static FolderWriterLock Take(string folder, Action released)
    {
        FolderOperations.CreateDirectory(folder);
        string lockPath = Path.Join(folder, LockFile);
        if (!File.Exists(lockPath))
        {
            FolderOperations.Create(lockPath).Dispose();
        }

        IFile held = s_files.Open(lockPath, OpenMode.ReadWrite);
        try
        {
            if (!held.TryLock(LockKind.Record))
            {
                throw new BackupException($"another `etcdutl backup run` writes to {folder}");
            }

            foreach (string abandoned in Directory.GetDirectories(folder, $"{UnfinishedPrefix}*"))
            {
                s_files.DeleteDirectory(abandoned);
            }

            var claim = new FolderWriterLock(folder, held, released);
            s_files.CreateDirectory(claim.UnfinishedDirectory);
            return claim;
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    /// <exception cref="IOException">
    /// The folder was unmounted, moved or emptied since it was claimed. It may come back.
    /// </exception>
    /// <exception cref="BackupException">
    /// The backup is still there, but this writer's directory for unfinished files was deleted, so it has lost its claim.
    /// </exception>
    public void Check()
    {
        if (!Directory.Exists(UnfinishedDirectory))
        {
            // A network share may have come back since the check above. So report a lost claim only if one and the same listing
            // shows a series of the backup, but not this writer's directory for unfinished files.
            string[] names = Directory.Exists(_folder) ? [.. s_files.List(_folder)] : [];
            if (!names.Contains(Path.GetFileName(UnfinishedDirectory))
                && names.Any(name => name.StartsWith(StoredFileNames.HistoryPrefix, StringComparison.Ordinal)))
            {
                throw new BackupException($"this backup has lost its lock on {_folder}: {UnfinishedDirectory} was deleted, "
                    + "perhaps by another `etcdutl backup run`. Restart the backup");
            }

            throw new IOException($"{_folder} is no longer the folder in which this backup started: it was unmounted, moved "
                + "or emptied. Bring it back, or restart the backup to use what is there now");
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _released, null) is { } released)
        {
            released();
            FolderOperations.TryCleanUp(() => Directory.Delete(UnfinishedDirectory, recursive: true));
            _lock.Dispose();
        }
    }
}
