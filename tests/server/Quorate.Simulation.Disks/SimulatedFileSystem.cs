using Quorate.Storage.Files;

namespace Quorate.Simulation.Disks;

/// <summary>
/// The file system of a <see cref="SimulatedDisk"/>, as one process sees it. Once that process has crashed, every call on this
/// object throws a <see cref="SimulatedCrashException"/>.
/// </summary>
internal sealed class SimulatedFileSystem : IFileSystem
{
    private readonly SimulatedDisk _disk;
    private readonly int _incarnation;

    internal SimulatedFileSystem(SimulatedDisk disk, int incarnation)
    {
        _disk = disk;
        _incarnation = incarnation;
    }

    public bool CanChangeMappedFiles => !_disk.IsLikeWindows;

    public IFile Open(string path, OpenMode mode)
    {
        Check($"open {path}");
        _disk.Call($"open {path}", CallFailure.TooManyFiles);
        (SimulatedDirectory? parent, string name) = _disk.Root.Parent(path);
        SimulatedContent? content = parent?.Files.GetValueOrDefault(name);
        if (parent is null)
        {
            throw new DirectoryNotFoundException($"{path}: no such directory");
        }

        if (content is not null && mode == OpenMode.CreateNew)
        {
            throw new IOException($"{path}: file exists");
        }

        if (content is null)
        {
            if (mode is OpenMode.Read or OpenMode.ReadWrite)
            {
                throw new FileNotFoundException($"{path}: no such file");
            }

            _disk.Begin(_incarnation, $"create {path}");
            _disk.Call($"create {path}", CallFailure.NoSpace);
            content = new SimulatedContent();
            parent.Files[name] = content;
            _disk.Changed(parent, copy => copy.Of(parent).Files.Remove(name));
        }

        return new SimulatedFile(_disk, _incarnation, path, content, mode == OpenMode.Read);
    }

    public bool FileExists(string path)
    {
        Check($"stat {path}");
        return _disk.Root.Find(path) is not null;
    }

    public bool DirectoryExists(string path)
    {
        Check($"stat {path}");
        return _disk.Root.FindDirectory(path) is not null;
    }

    public IReadOnlyList<string> List(string directory)
    {
        Check($"list {directory}");
        _disk.Call($"list {directory}", CallFailure.TooManyFiles);
        SimulatedDirectory found = Directory(directory);
        return [.. found.Directories.Keys.Concat(found.Files.Keys).Order(StringComparer.Ordinal)];
    }

    public void CreateDirectory(string path)
    {
        SimulatedDirectory directory = _disk.Root;
        foreach (string name in SimulatedDirectory.Split(path))
        {
            if (!directory.Directories.TryGetValue(name, out SimulatedDirectory? next))
            {
                _disk.Begin(_incarnation, $"mkdir {path}");
                _disk.Call($"mkdir {path}", CallFailure.NoSpace);
                SimulatedDirectory parent = directory;
                parent.Directories[name] = next = new SimulatedDirectory();
                _disk.Changed(parent, copy => copy.Of(parent).Directories.Remove(name));
            }

            directory = next;
        }
    }

    public void Delete(string path)
    {
        _disk.Begin(_incarnation, $"delete {path}");
        _disk.Call($"delete {path}");
        (SimulatedDirectory? parent, string name) = _disk.Root.Parent(path);
        _disk.RefuseIfMapped(parent?.Files.GetValueOrDefault(name), path);
        if (parent is not null && parent.Files.Remove(name, out SimulatedContent? content))
        {
            _disk.Changed(parent, copy => copy.Of(parent).Files[name] = copy.Of(content));
        }
    }

    public void DeleteDirectory(string path)
    {
        _disk.Begin(_incarnation, $"delete {path}");
        _disk.Call($"delete {path}");
        (SimulatedDirectory? parent, string name) = _disk.Root.Parent(path);
        if (parent is null || !parent.Directories.Remove(name, out SimulatedDirectory? directory))
        {
            throw new DirectoryNotFoundException($"{path}: no such directory");
        }

        _disk.Changed(parent, copy => copy.Of(parent).Directories[name] = copy.Of(directory));
    }

    public void Move(string from, string to)
    {
        _disk.Begin(_incarnation, $"rename {from}");
        _disk.Call($"rename {from}", CallFailure.NoSpace);
        (SimulatedDirectory? source, string oldName) = _disk.Root.Parent(from);
        (SimulatedDirectory? target, string newName) = _disk.Root.Parent(to);
        if (source is null || target is null)
        {
            throw new DirectoryNotFoundException($"{from}: no such directory");
        }

        _disk.RefuseIfMapped(target.Files.GetValueOrDefault(newName), to);
        if (source.Directories.Remove(oldName, out SimulatedDirectory? directory))
        {
            target.Directories[newName] = directory;
            _disk.Changed(target, copy =>
            {
                copy.Of(target).Directories.Remove(newName);
                copy.Of(source).Directories[oldName] = copy.Of(directory);
            });
        }
        else if (source.Files.Remove(oldName, out SimulatedContent? content))
        {
            SimulatedContent? replaced = target.Files.GetValueOrDefault(newName);
            target.Files[newName] = content;
            _disk.Changed(target, copy =>
            {
                copy.Of(target).Files.Remove(newName);
                if (replaced is not null)
                {
                    copy.Of(target).Files[newName] = copy.Of(replaced);
                }

                copy.Of(source).Files[oldName] = copy.Of(content);
            });
        }
        else
        {
            throw new FileNotFoundException($"{from}: no such file");
        }
    }

    public void SyncDirectory(string path)
    {
        _disk.Begin(_incarnation, $"sync {path}");
        _disk.Call($"sync {path}", CallFailure.TooManyFiles);
        _disk.SyncNames(Directory(path));
        _disk.Synced();
    }

    public long FreeSpace(string path) => _disk.ReportedFree ?? _disk.Free;

    private SimulatedDirectory Directory(string path) =>
        _disk.Root.FindDirectory(path) ?? throw new DirectoryNotFoundException($"{path}: no such directory");

    private void Check(string operation) => _disk.Check(_incarnation, operation);
}
