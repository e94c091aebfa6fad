namespace Quorate.Storage.Files;

/// <summary>
/// The file system of a member. If a call finds the disk full, it takes space from the reserve of <see cref="DiskSpace"/> and
/// retries. It never retries a sync, because a failed one may have dropped its data.
/// </summary>
internal sealed class ReservingFileSystem(IFileSystem files, DiskSpace space) : IFileSystem
{
    public bool CanChangeMappedFiles => files.CanChangeMappedFiles;

    public DiskSpace Space => space;

    /// <summary>Whether these are the files of a member that should use as little space as it can.</summary>
    public static bool IsLow(IFileSystem files) => files is ReservingFileSystem { Space.IsLow: true };

    public IFile Open(string path, OpenMode mode)
    {
        ReadOnlySpan<char> name = Path.GetFileName(path.AsSpan());
        Func<int, bool> makeRoom = name.StartsWith("tmp") || name.StartsWith("db.tmp") ? space.TryLend : space.TryMakeRoom;
        IFile? file = null;
        Retry(makeRoom, () => file = files.Open(path, mode));
        return new ReservingFile(file!, makeRoom);
    }

    public bool FileExists(string path) => files.FileExists(path);

    public bool DirectoryExists(string path) => files.DirectoryExists(path);

    public IReadOnlyList<string> List(string directory) => files.List(directory);

    public void CreateDirectory(string path) => files.CreateDirectory(path);

    public void Delete(string path) => files.Delete(path);

    public void DeleteDirectory(string path) => files.DeleteDirectory(path);

    public void Move(string from, string to) => Retry(space.TryMakeRoom, () => files.Move(from, to));

    public void SyncDirectory(string path) => files.SyncDirectory(path);

    public long FreeSpace(string path) => files.FreeSpace(path);

    private static void Retry(Func<int, bool> makeRoom, Action call)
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
                if (!makeRoom(attempt))
                {
                    throw;
                }
            }
        }
    }

    private sealed class ReservingFile(IFile file, Func<int, bool> makeRoom) : IFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(long offset, Span<byte> buffer) => file.Read(offset, buffer);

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

        public void SetLength(long length) => Retry(makeRoom, () => file.SetLength(length));

        public void Preallocate(long length)
        {
            try
            {
                file.Preallocate(length);
            }
            catch (IOException error) when (FileErrors.IsDiskFull(error))
            {
                // The file grows with its writes instead.
            }
        }

        public void Sync() => file.Sync();

        public void StartWriteback(long offset, long length) => file.StartWriteback(offset, length);

        public bool TryLock(LockKind kind) => file.TryLock(kind);

        public IFileMapping Map(long length) => file.Map(length);

        public void Dispose() => file.Dispose();

        private void WriteInParts(long offset, ReadOnlySpan<byte> data)
        {
            const int PartSize = 64 * 1024;
            while (!data.IsEmpty)
            {
                // Parts end at the borders of pages, so a failure tears a record only where a single write could.
                byte[] part = data[..Math.Min(data.Length, PartSize - (int)(offset % PartSize))].ToArray();
                Retry(makeRoom, () => file.Write(offset, part));
                offset += part.Length;
                data = data[part.Length..];
            }
        }
    }
}
