using Quorate.Storage.Files;

namespace Quorate.Backup.Archive;

/// <summary>
/// A file system with one file in a read-only directory. As on a disk, the content of the file can be changed, and creating,
/// moving or deleting a name fails with an <see cref="IOException"/>.
/// </summary>
/// <param name="file">The path of the file. Its directory must exist on the disk.</param>
/// <param name="open">Opens the file.</param>
internal sealed class SingleFileSystem(string file, Func<OpenMode, IFile> open) : IFileSystem
{
    private readonly string _directory = Path.GetDirectoryName(file)!;

    public IFile Open(string path, OpenMode mode) => mode switch
    {
        not OpenMode.CreateNew when path == file => open(mode),
        OpenMode.Read or OpenMode.ReadWrite => throw FileErrors.NotFound("open", path),
        _ => throw ReadOnly("open", path),
    };

    public bool FileExists(string path) => path == file;

    public bool DirectoryExists(string path) => path == _directory;

    public IReadOnlyList<string> List(string directory) => DirectoryExists(directory) ? [Path.GetFileName(file)] : [];

    public long FreeSpace(string path) => LocalFileSystem.Instance.FreeSpace(_directory);

    public void SyncDirectory(string path)
    {
        // There is nothing to sync, because no name in the directory can change.
    }

    public void CreateDirectory(string path) => throw ReadOnly("mkdir", path);

    public void Delete(string path) => throw ReadOnly("remove", path);

    public void DeleteDirectory(string path) => throw ReadOnly("remove", path);

    public void Move(string from, string to) => throw ReadOnly("rename", from);

    private static IOException ReadOnly(string call, string path) => new($"{call} {path}: read-only file system");
}
