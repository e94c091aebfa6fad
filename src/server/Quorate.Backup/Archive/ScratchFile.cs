using Quorate.Backup.Stores;
using Quorate.Storage.Files;

namespace Quorate.Backup.Archive;

/// <summary>
/// A temporary file that is unlinked as soon as it is open, so that it never stays behind, however the process ends. It can be
/// used as a stream, and be opened once as a database through <see cref="Files"/>. Opening that database for writing closes the
/// stream.
/// </summary>
internal sealed class ScratchFile : IDisposable
{
    /// <summary>The preferred directory. Unlike /tmp, it is on a disk and not in memory on nearly all systems.</summary>
    private const string LargeTemporaryFiles = "/var/tmp";

    private readonly IFile _file;

    private ScratchFile(string directory)
    {
        Path = System.IO.Path.Join(directory, $".etcdutl-{Guid.NewGuid():N}");
        FolderOperations.Create(Path).Dispose();
        try
        {
            Stream = new FileStream(Path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete, 1 << 16);
            _file = LocalFileSystem.Instance.Open(Path, OpenMode.ReadWrite);
        }
        finally
        {
            File.Delete(Path);
        }
    }

    public string Path { get; }

    public FileStream Stream { get; }

    /// <summary>A file system in which this file can still be opened at <see cref="Path"/>, although it is unlinked.</summary>
    public IFileSystem Files => new SingleFileSystem(Path, Open);

    /// <summary>
    /// Creates the file in the directory that TMPDIR names. Without that variable, it is created in the system's temporary
    /// directory (/var/tmp if that exists) or in the backup's folder, whichever has more room. The folder of an encrypted backup
    /// is never used, because the file is not encrypted.
    /// </summary>
    /// <param name="store">Null if the file belongs to no backup.</param>
    /// <param name="size">The free space in bytes that the directory must have.</param>
    /// <exception cref="IOException">There is no place with that much room.</exception>
    public static ScratchFile Create(IBackupStore? store, long size)
    {
        string ofSystem = Directory.Exists(LargeTemporaryFiles) ? LargeTemporaryFiles : System.IO.Path.GetTempPath();
        string[] places = Environment.GetEnvironmentVariable("TMPDIR") is { Length: > 0 } chosen
            ? [chosen]
            : [ofSystem, store?.ScratchFolder ?? ""];
        var failures = new List<string>();
        foreach ((string place, long room) in places.Where(Directory.Exists)
            .Select(place => (place, LocalFileSystem.Instance.FreeSpace(place))).OrderByDescending(place => place.Item2))
        {
            try
            {
                return room >= size ? new ScratchFile(place) : throw new IOException($"{place} has free space for {room}");
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                failures.Add($"{error.Message}; ");
            }
        }

        throw new IOException(
            $"no space for a temporary file of {size} bytes: {string.Concat(failures)}set TMPDIR to a directory");
    }

    public void Dispose()
    {
        _file.Dispose();
        FolderOperations.TryCleanUp(Stream.Dispose);
    }

    private IFile Open(OpenMode mode)
    {
        Stream.Flush();
        if (mode != OpenMode.Read)
        {
            // Close the stream first. It holds a shared lock on the file, and a writable database needs an exclusive one.
            Stream.Dispose();
        }

        return _file;
    }
}
