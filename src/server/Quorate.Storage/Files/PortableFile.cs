using Microsoft.Win32.SafeHandles;
using Quorate.Diagnostics.Files;

namespace Quorate.Storage.Files;

/// <summary>
/// A file on Windows and macOS; it also works on Linux. It uses .NET's own API, except where that is not enough on Unix: to open
/// a file without locking it, to lock it later, and to learn that a sync has failed. docs/reference/systems.md lists what it
/// relies on.
/// </summary>
internal sealed class PortableFile(string path, OpenMode mode) : LocalFile(path, Open(path, mode))
{
    /// <summary>
    /// A stream over the handle, used only for locking on Windows, because .NET has lock methods only on streams. It is never
    /// read or written.
    /// </summary>
    private FileStream? _stream;

    public override void Sync() => FileSync.Run(Handle, Path);

    public override IFileMapping Map(long length) =>
        FileErrors.Run("mmap", Path, () => new PortableMapping(Handle, Math.Min(length, Length)));

    protected override bool Lock(LockKind kind)
    {
        if (!OperatingSystem.IsWindows())
        {
            // Use flock for both kinds. On macOS it is the only lock that belongs to the open file and not to the process.
            return Posix.TryLock(Handle, Path, LockKind.Whole);
        }

        try
        {
            (_stream ??= new FileStream(Handle, FileAccess.Read, bufferSize: 0)).Lock(ByteOf(kind), 1);
            return true;
        }
        catch (IOException error) when (error.HResult == WindowsFiles.LockViolation)
        {
            return false;
        }
    }

    protected override void Unlock(LockKind kind)
    {
        if (!OperatingSystem.IsWindows())
        {
            Posix.Unlock(Handle, LockKind.Whole);
            return;
        }

        try
        {
            _stream!.Unlock(ByteOf(kind), 1);
        }
        catch (IOException)
        {
            // Ignore the error: the caller closes the file next, which also releases the lock.
        }
    }

    /// <summary>On Windows nobody else can read locked bytes, so a lock takes one byte far beyond the end of any file.</summary>
    private static long ByteOf(LockKind kind) => (1L << 62) + (int)kind;

    private static SafeFileHandle Open(string path, OpenMode mode) => FileErrors.Run("open", path, () =>
    {
        try
        {
            return OperatingSystem.IsWindows() ? WindowsFiles.Open(path, mode) : OpenOnUnix(path, mode);
        }
        catch (IOException error) when (error is DirectoryNotFoundException or FileNotFoundException)
        {
            throw FileErrors.NotFound("open", path);
        }
    });

    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    private static SafeFileHandle OpenOnUnix(string path, OpenMode mode)
    {
        if (mode == OpenMode.CreateNew || (mode == OpenMode.Create && !File.Exists(path)))
        {
            try
            {
                new FileStream(path, new FileStreamOptions
                {
                    Mode = FileMode.CreateNew,
                    Access = FileAccess.Write,
                    Share = FileShare.ReadWrite,
                    UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                }).Dispose();
            }
            catch (IOException) when (mode == OpenMode.Create && File.Exists(path))
            {
                // Another thread or process has just created the file, so simply open it below.
            }
        }

        return Posix.Open(path, mode == OpenMode.Read ? OpenMode.Read : OpenMode.ReadWrite);
    }
}
