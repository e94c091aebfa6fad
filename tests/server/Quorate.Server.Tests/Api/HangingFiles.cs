using Quorate.Storage.Files;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// The local file system, except that syncing a WAL file hangs from a call of <see cref="Hang"/> until a call of
/// <see cref="Recover"/>, and that it can be full.
/// </summary>
internal sealed class HangingFiles : IFileSystem
{
    private readonly LocalFileSystem _files = LocalFileSystem.Instance;
    private readonly ManualResetEventSlim _answers = new(initialState: true);

    /// <summary>Whether writes to WAL files find no space.</summary>
    public bool IsFull { get; set; }

    public void Hang() => _answers.Reset();

    public void Recover() => _answers.Set();

    public IFile Open(string path, OpenMode mode) =>
        path.EndsWith(".wal", StringComparison.Ordinal) ? new HangingFile(_files.Open(path, mode), this)
            : _files.Open(path, mode);

    public bool FileExists(string path) => _files.FileExists(path);

    public bool DirectoryExists(string path) => _files.DirectoryExists(path);

    public IReadOnlyList<string> List(string directory) => _files.List(directory);

    public void CreateDirectory(string path) => _files.CreateDirectory(path);

    public void Delete(string path) => _files.Delete(path);

    public void DeleteDirectory(string path) => _files.DeleteDirectory(path);

    public void Move(string from, string to) => _files.Move(from, to);

    public void SyncDirectory(string path) => _files.SyncDirectory(path);

    public long FreeSpace(string path) => _files.FreeSpace(path);

    private sealed class HangingFile(IFile file, HangingFiles owner) : IFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(long offset, Span<byte> buffer) => file.Read(offset, buffer);

        public void Write(long offset, ReadOnlySpan<byte> data)
        {
            if (owner.IsFull)
            {
                throw new IOException("no space left on device", OperatingSystem.IsWindows() ? unchecked((int)0x80070070) : 28);
            }

            file.Write(offset, data);
        }

        public void SetLength(long length) => file.SetLength(length);

        public void Preallocate(long length) => file.Preallocate(length);

        public void Sync()
        {
            owner._answers.Wait();
            file.Sync();
        }

        public bool TryLock(LockKind kind) => file.TryLock(kind);

        public IFileMapping Map(long length) => file.Map(length);

        public void Dispose() => file.Dispose();
    }
}
