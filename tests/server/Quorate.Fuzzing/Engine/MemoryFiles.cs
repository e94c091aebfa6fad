using Quorate.Storage.Files;

namespace Quorate.Fuzzing.Engine;

/// <summary>
/// An in-memory file system for small files. It is cheap to reset, so each fuzzing input can start with a clean one.
/// </summary>
internal sealed class MemoryFiles : IFileSystem
{
    private readonly Dictionary<string, MemoryFile> _files = [];
    private readonly Stack<MemoryFile> _spare = [];

    /// <summary>Deletes all files and creates one file with the given path and content.</summary>
    public void Reset(string path, ReadOnlySpan<byte> content)
    {
        Clear();
        MemoryFile file = Make(path);
        file.SetLength(content.Length);
        file.Write(0, content);
    }

    public void Clear()
    {
        foreach (MemoryFile file in _files.Values)
        {
            file.SetLength(0);
            _spare.Push(file);
        }

        _files.Clear();
    }

    public byte[] ReadAll(string path)
    {
        var content = new byte[_files[path].Length];
        _files[path].Read(0, content);
        return content;
    }

    public IFile Open(string path, OpenMode mode) =>
        _files.TryGetValue(path, out MemoryFile? file) ? file
        : mode is OpenMode.Read or OpenMode.ReadWrite ? throw new FileNotFoundException(path)
        : Make(path);

    public bool FileExists(string path) => _files.ContainsKey(path);

    public bool DirectoryExists(string path) => _files.Keys.Any(file => file.StartsWith(path + "/", StringComparison.Ordinal));

    public IReadOnlyList<string> List(string directory) =>
        [.. _files.Keys.Where(file => file.StartsWith(directory + "/", StringComparison.Ordinal))
            .Select(file => file[(directory.Length + 1)..])
            .Order(StringComparer.Ordinal)];

    public void CreateDirectory(string path)
    {
    }

    public void Delete(string path)
    {
        if (_files.Remove(path, out MemoryFile? file))
        {
            file.SetLength(0);
            _spare.Push(file);
        }
    }

    public void DeleteDirectory(string path) => List(path).ToList().ForEach(name => Delete($"{path}/{name}"));

    public void Move(string from, string to)
    {
        if (!_files.Remove(from, out MemoryFile? file))
        {
            foreach (string name in List(from))
            {
                Move($"{from}/{name}", $"{to}/{name}");
            }

            return;
        }

        Delete(to);
        file.Path = to;
        _files[to] = file;
    }

    public void SyncDirectory(string path)
    {
    }

    public long FreeSpace(string path) => long.MaxValue;

    private MemoryFile Make(string path)
    {
        MemoryFile file = _spare.TryPop(out MemoryFile? spare) ? spare : new MemoryFile();
        file.Path = path;
        return _files[path] = file;
    }
}
