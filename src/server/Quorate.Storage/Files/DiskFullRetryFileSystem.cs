namespace Quorate.Storage.Files;

/// <summary>
/// The file system of a member. If opening, writing, resizing or renaming a file finds the disk full, it takes space from the
/// reserve of <see cref="DiskSpaceReserve"/> and retries. Once the reserve has nothing to give, calls for the database, the log
/// and snapshot files wait for free space, and others fail. It never retries a sync, because a failed one may have dropped its
/// data.
/// </summary>
internal sealed class DiskFullRetryFileSystem(IFileSystem files, DiskSpaceReserve space) : IFileSystem
{
    public bool CanChangeMappedFiles => files.CanChangeMappedFiles;

    public DiskSpaceReserve Space => space;

    /// <summary>Whether these are the files of a member that should use as little space as it can.</summary>
    public static bool IsLow(IFileSystem files) => files is DiskFullRetryFileSystem { Space.IsLow: true };

    public IFile Open(string path, OpenMode mode)
    {
        IFile? file = null;
        Retry(path, () => file = files.Open(path, mode));
        return new ReservingFile(file!, this);
    }

    public bool FileExists(string path) => files.FileExists(path);

    public bool DirectoryExists(string path) => files.DirectoryExists(path);

    public IReadOnlyList<string> List(string directory) => files.List(directory);

    public void CreateDirectory(string path) => files.CreateDirectory(path);

    public void Delete(string path) => files.Delete(path);

    public void DeleteDirectory(string path) => files.DeleteDirectory(path);

    public void Move(string from, string to) => Retry(to, () => files.Move(from, to));

    public void SyncDirectory(string path) => files.SyncDirectory(path);

    public long FreeSpace(string path) => files.FreeSpace(path);

    private void Retry(string path, Action call)
    {
        string name = Path.GetFileName(path);
        bool isCopy = name.StartsWith("tmp", StringComparison.Ordinal) || name.StartsWith("db.tmp", StringComparison.Ordinal);
        try
        {
            UseReserve(isCopy ? space.TryLend : space.TryRelease, call);
        }
        catch (IOException error) when (FileErrors.IsDiskFull(error)
            && (name is "db" or "0.tmp" or "1.tmp" || Path.GetExtension(name) is ".wal" or ".snap"))
        {
            if (!space.Wait.Retry(error, () => FileErrors.TryAllocate(() => UseReserve(space.TryRelease, call))))
            {
                throw;
            }
        }
    }

    private static void UseReserve(Func<int, bool> release, Action call)
    {
        for (int attempt = 0; ; attempt++)
        {
            try
            {
                call();
                return;
            }
            catch (IOException error) when (FileErrors.IsDiskFull(error))
            {
                if (!release(attempt))
                {
                    throw;
                }
            }
        }
    }

    private sealed class ReservingFile(IFile file, DiskFullRetryFileSystem owner) : IFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(long offset, Span<byte> buffer) => file.Read(offset, buffer);

        public int? ReadCached(long offset, Span<byte> buffer) => file.ReadCached(offset, buffer);

        public void Write(long offset, ReadOnlySpan<byte> data)
        {
            try
            {
                file.Write(offset, data);
            }
            catch (IOException error) when (FileErrors.IsDiskFull(error))
            {
                WriteInParts(offset, data);
            }
        }

        public void SetLength(long length) => owner.Retry(Path, () => owner.Space.SetLength(file, length));

        /// <summary>
        /// Preallocates the file if there is space, borrowing from the reserve if necessary. If that fails too, it does nothing,
        /// and the file grows with its writes.
        /// </summary>
        public void Preallocate(long length)
        {
            if (!FileErrors.TryAllocate(() => file.Preallocate(length)) && owner.Space.CoversLog
                && owner.Space.TryLend(length - file.Length, mustSync: false))
            {
                FileErrors.TryAllocate(() => file.Preallocate(length));
            }
        }

        public void Sync() => file.Sync();

        public void StartWriteback(long offset, long length) => file.StartWriteback(offset, length);

        public bool TryLock(LockKind kind) => file.TryLock(kind);

        public IFileMapping Map(long length) => file.Map(length);

        public void Dispose() => file.Dispose();

        private void WriteInParts(long offset, ReadOnlySpan<byte> data)
        {
            const int PartSize = DiskSpaceReserve.Portion;
            while (!data.IsEmpty)
            {
                // Each part but the last ends at a page boundary of the file. A failure between two parts then tears a log record
                // only at a place where a crash during a single write could tear it too.
                byte[] part = data[..Math.Min(data.Length, PartSize - (int)(offset % PartSize))].ToArray();
                owner.Retry(Path, () => file.Write(offset, part));
                offset += part.Length;
                data = data[part.Length..];
            }
        }
    }
}
