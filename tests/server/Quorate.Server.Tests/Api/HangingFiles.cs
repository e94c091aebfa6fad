using Quorate.Storage.Files;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// The local file system, except that syncing a WAL file hangs from a call of <see cref="Hang"/> until a call of
/// <see cref="Recover"/>, that it can be full, and that the database can be missing from the page cache.
/// </summary>
internal sealed class HangingFiles : IFileSystem
{
    private readonly LocalFileSystem _files = LocalFileSystem.Instance;
    private readonly ManualResetEventSlim _answers = new(initialState: true);
    private int _waitingReads;

    /// <summary>What a read of the database from the page cache does; null for a system that has no such read.</summary>
    public Func<IFile, long, Span<byte>, int?>? ReadCached { get; set; }

    /// <summary>Reads of the database that find these bytes hang too; null if none does.</summary>
    public byte[]? ColdBytes { get; set; }

    /// <summary>The number of hanging reads on the threads that are meant to wait for the disk.</summary>
    public int WaitingReads => Volatile.Read(ref _waitingReads);

    /// <summary>Whether writes to WAL files find no space.</summary>
    public bool IsFull { get; set; }

    public void Hang() => _answers.Reset();

    public void Recover() => _answers.Set();

    public IFile Open(string path, OpenMode mode) =>
        IsWal(path) || Path.GetFileName(path) == "db" ? new HangingFile(_files.Open(path, mode), this) : _files.Open(path, mode);

    public bool FileExists(string path) => _files.FileExists(path);

    public bool DirectoryExists(string path) => _files.DirectoryExists(path);

    public IReadOnlyList<string> List(string directory) => _files.List(directory);

    public void CreateDirectory(string path) => _files.CreateDirectory(path);

    public void Delete(string path) => _files.Delete(path);

    public void DeleteDirectory(string path) => _files.DeleteDirectory(path);

    public void Move(string from, string to) => _files.Move(from, to);

    public void SyncDirectory(string path) => _files.SyncDirectory(path);

    public long FreeSpace(string path) => _files.FreeSpace(path);

    private static bool IsWal(string path) => path.EndsWith(".wal", StringComparison.Ordinal);

    private sealed class HangingFile(IFile file, HangingFiles owner) : IFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(long offset, Span<byte> buffer)
        {
            int length = file.Read(offset, buffer);
            if (owner.ColdBytes is { } cold && buffer.IndexOf(cold) >= 0)
            {
                int count = Thread.CurrentThread.Name == "disk-read" ? 1 : 0;
                Interlocked.Add(ref owner._waitingReads, count);
                owner._answers.Wait();
                Interlocked.Add(ref owner._waitingReads, -count);
            }

            return length;
        }

        public int? ReadCached(long offset, Span<byte> buffer) => owner.ReadCached?.Invoke(file, offset, buffer);

        public void Write(long offset, ReadOnlySpan<byte> data)
        {
            if (owner.IsFull && IsWal(Path))
            {
                throw new IOException("no space left on device", OperatingSystem.IsWindows() ? unchecked((int)0x80070070) : 28);
            }

            file.Write(offset, data);
        }

        public void SetLength(long length) => file.SetLength(length);

        public void Preallocate(long length) => file.Preallocate(length);

        public void Sync()
        {
            if (IsWal(Path))
            {
                owner._answers.Wait();
            }

            file.Sync();
        }

        public bool TryLock(LockKind kind) => file.TryLock(kind);

        public IFileMapping Map(long length) => file.Map(length);

        public void Dispose() => file.Dispose();
    }
}
