using Quorate.Backup.Offline;
using Quorate.Storage.Files;

namespace Quorate.Backup.Restore;

/// <summary>A directory that a restore fills, with a staging directory inside it in which the files are written.</summary>
/// <remarks>
/// Root often restores below a directory of the member's user, who can replace any name there with a link. In that case the path
/// is resolved once, each directory stays open, and files are written only in the staging directory, which only root can change.
/// </remarks>
internal sealed class TargetDirectory : IDisposable
{
    /// <summary>
    /// The root of a newly made file system often has a directory of this name. A target that has nothing else counts as empty,
    /// so that a restore can go into a mount point.
    /// </summary>
    private const string MountedFileSystem = "lost+found";

    private readonly List<PathHandle> _handles = [];
    private readonly Stack<string> _missing = [];
    private readonly Stack<string> _created = [];
    private readonly string _given;
    private readonly string _stagingName;
    private readonly bool _isGuarded;
    private DirectoryOwner? _owner;

    public TargetDirectory(string path, string stagingName)
    {
        (_given, _stagingName) = (path, stagingName);
        string existing = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        while (!Directory.Exists(existing) && Path.GetDirectoryName(existing) is { } parent)
        {
            _missing.Push(Path.GetFileName(existing));
            existing = parent;
        }

        _isGuarded = PathHandle.IsRootOnLinux && IsBelowOtherUser(existing);
        Location = _isGuarded ? Hold(existing, follows: true).Path : existing;
    }

    /// <summary>
    /// A path that leads to the target directory. If that directory does not exist, it leads to the nearest existing ancestor
    /// until <see cref="Create"/> is called.
    /// </summary>
    public string Location { get; private set; }

    /// <summary>A path that leads to the staging directory; empty before <see cref="Create"/>.</summary>
    public string Staging { get; private set; } = "";

    /// <summary>
    /// The path of the staging directory through its name in the target directory, as needed to rename or delete it.
    /// </summary>
    public string StagingEntry => $"{Location}/{_stagingName}";

    /// <summary>
    /// Deletes the staging directory that an interrupted restore may have left. Returns whether the target directory is then
    /// missing or empty; false also if access to it is denied.
    /// </summary>
    public bool TryClaim()
    {
        try
        {
            if (_missing.Count == 0)
            {
                Delete(StagingEntry);
            }

            _owner = DirectoryOwner.Of(Path.Join([Location, .. _missing]));
            return _missing.Count > 0 ? !File.Exists(_given)
                : Directory.EnumerateFileSystemEntries(Location).All(entry => Path.GetFileName(entry) == MountedFileSystem);
        }
        catch (UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <exception cref="BackupException">Another process has replaced a new directory.</exception>
    public void Create()
    {
        while (_missing.TryPop(out string? name))
        {
            _created.Push(Path.Join(Location, name));
            Location = CreateDirectory(_created.Peek());
        }

        string staging = CreateDirectory(StagingEntry);
        Staging = !_isGuarded || IsNewAndOurs(_handles[^1]) ? staging : throw Replaced();
    }

    /// <inheritdoc cref="DirectoryOwner.Receive"/>
    public void GiveToOwner() => _owner?.Receive();

    /// <summary>
    /// Deletes the staging directory, and those directories above it that <c>Create</c> has made and that are empty.
    /// </summary>
    public void CleanUp()
    {
        if (_missing.Count == 0)
        {
            Delete(StagingEntry);
        }

        foreach (string path in _created.Where(path => Directory.Exists(path) && Directory.GetFileSystemEntries(path) is []))
        {
            Directory.Delete(path);
        }
    }

    public void Dispose()
    {
        _owner?.Dispose();
        _handles.ForEach(handle => handle.Dispose());
    }

    private static bool IsBelowOtherUser(string path)
    {
        using var directory = PathHandle.Open(path, follows: true);
        return (directory.User != PathHandle.Root && Directory.Exists(directory.Path))
            || (Path.GetDirectoryName(path) is { } parent && IsBelowOtherUser(parent));
    }

    /// <summary>
    /// Whether a directory is empty and belongs to this process's user, and so was not replaced by another user. Some network
    /// file systems map root to another owner, so the expected owner is taken from a newly created file.
    /// </summary>
    private static bool IsNewAndOurs(PathHandle directory)
    {
        if (Directory.EnumerateFileSystemEntries(directory.Path).Any())
        {
            return false;
        }

        using var probe = new PathHandle(File.OpenHandle($"{directory.Path}/probe", FileMode.CreateNew, FileAccess.Write,
            FileShare.None, FileOptions.DeleteOnClose));
        return probe.User == directory.User;
    }

    private string CreateDirectory(string path)
    {
        LocalFileSystem.Instance.CreateDurableDirectory(path);
        return _isGuarded ? Hold(path, follows: false).Path : path;
    }

    private PathHandle Hold(string directory, bool follows)
    {
        _handles.Add(PathHandle.Open(directory, follows));
        return _handles[^1].IsDirectory ? _handles[^1] : throw Replaced();
    }

    private BackupException Replaced() => new($"another process has replaced a directory of \"{_given}\"");

    private void Delete(string path)
    {
        using PathHandle? entry = _isGuarded ? PathHandle.Open(path, follows: false) : null;
        if (entry is { IsDirectory: true })
        {
            Array.ForEach(Directory.GetFileSystemEntries(entry.Path), Delete);
            Directory.Delete(path);
        }
        else if (entry is { Links: > 0 })
        {
            File.Delete(path);
        }
        else if (entry is null && Directory.Exists(path))
        {
            LocalFileSystem.Instance.DeleteDirectory(path);
        }
    }
}
