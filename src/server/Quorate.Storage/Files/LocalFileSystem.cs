using System.ComponentModel;

namespace Quorate.Storage.Files;

/// <summary>The file system of the operating system.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class LocalFileSystem : IFileSystem
{
    public static readonly LocalFileSystem Instance = new();

    private LocalFileSystem()
    {
    }

    public IFile Open(string path, OpenMode mode) => new LocalFile(path, mode);

    public bool FileExists(string path) => File.Exists(path);

    public bool DirectoryExists(string path) => Directory.Exists(path);

    public IReadOnlyList<string> List(string directory) => FileErrors.Run<IReadOnlyList<string>>("open", directory, () =>
        [.. Directory.EnumerateFileSystemEntries(directory).Select(Path.GetFileName).Order(StringComparer.Ordinal)!]);

    public void CreateDirectory(string path) => FileErrors.Run("mkdir", path, () => OperatingSystem.IsWindows()
        ? Directory.CreateDirectory(path)
        : Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute));

    public void Delete(string path) => FileErrors.Run("remove", path, () => DeletedFiles.Unlink(path, () => File.Delete(path)));

    public void DeleteDirectory(string path) => FileErrors.Run("remove", path, () => Directory.Delete(path, recursive: true));

    public void Move(string from, string to) => FileErrors.Run("rename", from, () =>
    {
        if (Directory.Exists(from))
        {
            Directory.Move(from, to);
        }
        else
        {
            DeletedFiles.Unlink(to, () => File.Move(from, to, overwrite: true));
        }
    });

    public void SyncDirectory(string path)
    {
        if (!OperatingSystem.IsWindows())
        {
            Posix.SyncDirectory(path);
        }
    }

    public long FreeSpace(string path) => FileErrors.Run("statfs", path, () =>
        new DriveInfo(Path.GetFullPath(path)) is { TotalSize: > 0 } drive ? drive.AvailableFreeSpace : long.MaxValue);
}
