using System.IO.Enumeration;
using Quorate.Diagnostics.Files;
using Quorate.Storage.Files;

namespace Quorate.Backup.Stores;

/// <summary>The files of a backup in a folder, which may be mounted from elsewhere.</summary>
internal sealed class FolderStore(string path) : IBackupStore
{
    /// <summary>Keeps a directory from being removed as empty while a file is moved into it.</summary>
    private readonly Lock _directories = new();
    private FolderWriterLock? _claim;

    public string Location => path;

    public string? ScratchFolder => path;

    private FolderWriterLock Claimed => _claim ?? throw new InvalidOperationException($"{path} was not claimed");

    public IReadOnlyList<StoredFile> List(string prefix)
    {
        if (!Directory.Exists(path))
        {
            _claim?.Check();
            throw new IOException(File.Exists(path) ? $"{path} is a file, not a directory" : $"{path}: no such directory");
        }

        var files = new List<StoredFile>();
        Collect("", prefix, files);
        _claim?.Check();
        files.Sort((left, right) => string.CompareOrdinal(left.Name, right.Name));
        return files;
    }

    public IReadOnlyList<string> ListTop()
    {
        _claim?.Check();
        if (File.Exists(path))
        {
            throw new BackupException($"{path} is a file, not a backup: nothing was changed there");
        }

        return Directory.Exists(path) ? [.. LocalFileSystem.Instance.List(path).Where(name => !IsHidden(name))] : [];
    }

    public Stream Open(string name)
    {
        string file = Path.Join(path, name);
        try
        {
            return new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, 1 << 16);
        }
        catch (IOException error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            _claim?.Check();
            throw new FileNotFoundException($"{file}: no such file", file);
        }
    }

    public IDisposable Claim() => _claim = FolderWriterLock.Take(path, released: () => _claim = null);

    public AtomicFileWriter Create(string name)
    {
        FolderWriterLock claim = Claimed;
        claim.Check();
        return new UnfinishedFile(this, Path.Join(claim.UnfinishedDirectory, Path.GetRandomFileName()), Path.Join(path, name));
    }

    public void Delete(string name)
    {
        Claimed.Check();
        string file = Path.Join(path, name), directory = Path.GetDirectoryName(file)!;
        if (!File.Exists(file))
        {
            return;
        }

        // Sync after each deletion. Retention deletes files in a safe order, and a crash must not bring back an earlier one while
        // a later one stays deleted.
        LocalFileSystem.Instance.Delete(file);
        FolderOperations.SyncNames(directory);
        lock (_directories)
        {
            if (name.Contains('/') && !Directory.EnumerateFileSystemEntries(directory).Any())
            {
                Directory.Delete(directory);
            }
        }
    }

    public void Dispose() => _claim?.Dispose();

    private static bool IsHidden(string name) => name == "lost+found" || FolderWriterLock.Owns(name);

    /// <param name="directory">Empty, or a relative name that ends with '/'.</param>
    private void Collect(string directory, string prefix, List<StoredFile> files)
    {
        (string Name, bool IsDirectory, long Length)[] entries;
        try
        {
            entries = [.. new FileSystemEnumerable<(string, bool, long)>(Path.Join(path, directory),
                (ref entry) => ($"{directory}{entry.FileName}", entry.IsDirectory, entry.Length),
                new EnumerationOptions { AttributesToSkip = 0, IgnoreInaccessible = false })];
        }
        catch (DirectoryNotFoundException) when (directory.Length > 0)
        {
            // A running backup has just deleted the last file of this directory, and with it the directory.
            return;
        }

        foreach ((string name, bool isDirectory, long length) in entries.Where(entry => !IsHidden(entry.Name)))
        {
            bool matches = name.StartsWith(prefix, StringComparison.Ordinal);
            if (isDirectory && (matches || prefix.StartsWith($"{name}/", StringComparison.Ordinal)))
            {
                Collect($"{name}/", prefix, files);
            }
            else if (matches)
            {
                files.Add(new StoredFile(name, length));
            }
        }
    }

    private void MoveIntoPlace(string unfinished, string target)
    {
        string directory = Path.GetDirectoryName(target)!;
        lock (_directories)
        {
            Claimed.Check();
            if (File.Exists(target))
            {
                throw AtomicFileWriter.NameIsTaken(target);
            }

            FolderOperations.CreateDirectory(directory);
            File.Move(unfinished, target, overwrite: false);
        }

        FolderOperations.SyncNames(directory);
    }

    private sealed class UnfinishedFile(FolderStore store, string unfinished, string target) : AtomicFileWriter
    {
        private readonly FileStream _file = FolderOperations.Create(unfinished);

        public override void Write(ReadOnlySpan<byte> buffer) => _file.Write(buffer);

        public override void Complete()
        {
            FileSync.Run(_file);
            _file.Dispose();
            store.MoveIntoPlace(unfinished, target);
        }

        protected override void Dispose(bool disposing)
        {
            FolderOperations.TryCleanUp(_file.Dispose);
            FolderOperations.TryCleanUp(() => File.Delete(unfinished));
            base.Dispose(disposing);
        }
    }
}
