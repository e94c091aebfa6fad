using Quorate.Storage.Files;

namespace Quorate.Backup.Offline;

/// <summary>Opens files as <see cref="InMemoryFileCopy"/>s, so that work on a database leaves the disk as it is.</summary>
/// <param name="patience">How long to keep trying to read a file that a running member changes; 0 for no limit.</param>
internal sealed class CopyOnOpenFileSystem(TimeSpan patience) : IFileSystem
{
    public IFile Open(string path, OpenMode mode) => InMemoryFileCopy.Open(path, patience);

    public bool FileExists(string path) => File.Exists(path);

    public bool DirectoryExists(string path) => Directory.Exists(path);

    public IReadOnlyList<string> List(string directory) => LocalFileSystem.Instance.List(directory);

    public long FreeSpace(string path) => LocalFileSystem.Instance.FreeSpace(path);

    public void SyncDirectory(string path)
    {
        // There is nothing to sync, because no directory is ever changed.
    }

    public void CreateDirectory(string path) => throw Refused(path);

    public void Delete(string path) => throw Refused(path);

    public void DeleteDirectory(string path) => throw Refused(path);

    public void Move(string from, string to) => throw Refused(from);

    private static NotSupportedException Refused(string path) => new($"{path} is open for reading only");
}
