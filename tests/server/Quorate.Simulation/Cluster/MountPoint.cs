using Quorate.Storage.Files;

namespace Quorate.Simulation.Cluster;

/// <summary>The files of a process, over which another disk can be mounted while it runs.</summary>
internal sealed class MountPoint(IFileSystem first) : IFileSystem
{
    public IFileSystem Mounted { get; set; } = first;

    public bool CanChangeMappedFiles => Mounted.CanChangeMappedFiles;

    public IFile Open(string path, OpenMode mode) => Mounted.Open(path, mode);

    public bool FileExists(string path) => Mounted.FileExists(path);

    public bool DirectoryExists(string path) => Mounted.DirectoryExists(path);

    public IReadOnlyList<string> List(string directory) => Mounted.List(directory);

    public void CreateDirectory(string path) => Mounted.CreateDirectory(path);

    public void Delete(string path) => Mounted.Delete(path);

    public void DeleteDirectory(string path) => Mounted.DeleteDirectory(path);

    public void Move(string from, string to) => Mounted.Move(from, to);

    public void SyncDirectory(string path) => Mounted.SyncDirectory(path);

    public long FreeSpace(string path) => Mounted.FreeSpace(path);
}
