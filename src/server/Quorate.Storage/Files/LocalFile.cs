using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>A file in the file system of the operating system.</summary>
internal sealed class LocalFile(string path, OpenMode mode) : IFile
{
    private readonly SafeFileHandle _handle = OperatingSystem.IsLinux()
        ? Posix.Open(path, mode)
        : FileErrors.Run("open", path, () => OpenPortably(path, mode));
    private readonly List<LockKind> _locks = [];
    private int _isDisposed;

    public string Path => path;

    public long Length => FileErrors.Run("stat", path, () => RandomAccess.GetLength(_handle));

    public int Read(long offset, Span<byte> buffer)
    {
        try
        {
            int total = 0;
            while (total < buffer.Length && RandomAccess.Read(_handle, buffer[total..], offset + total) is > 0 and int count)
            {
                total += count;
            }

            return total;
        }
        catch (Exception error) when (FileErrors.NeedsTranslation(error, path))
        {
            throw FileErrors.Translate("read", path, error);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> data)
    {
        try
        {
            RandomAccess.Write(_handle, data, offset);
        }
        catch (Exception error) when (FileErrors.NeedsTranslation(error, path))
        {
            throw FileErrors.Translate("write", path, error);
        }
    }

    public void SetLength(long length) => FileErrors.Run("truncate", path, () => RandomAccess.SetLength(_handle, length));

    public void Preallocate(long length)
    {
        if (OperatingSystem.IsWindows() || !Posix.TryAllocate(_handle, path, length))
        {
            // This file system cannot reserve space, so only set the length.
            SetLength(Math.Max(length, Length));
        }
    }

    public void Sync()
    {
        if (OperatingSystem.IsLinux())
        {
            Posix.SyncData(_handle, Path);
        }
        else
        {
            RandomAccess.FlushToDisk(_handle);
        }
    }

    public void StartWriteback(long offset, long length)
    {
        if (OperatingSystem.IsLinux())
        {
            Posix.StartWriteback(_handle, offset, length);
        }
    }

    public bool TryLock(LockKind kind)
    {
        if (OperatingSystem.IsWindows())
        {
            return true;
        }

        bool taken = Posix.TryLock(_handle, Path, kind);
        if (taken)
        {
            _locks.Add(kind);
        }

        return taken;
    }

    public IFileMapping Map(long length) => OperatingSystem.IsWindows()
        ? throw new PlatformNotSupportedException("the storage engine maps files as Unix does")
        : new PosixMapping(_handle, Path, length);

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            // Unlock explicitly. Closing the file may not release the lock: a child process between fork and exec can hold a copy
            // of the descriptor.
            foreach (LockKind kind in _locks)
            {
                Posix.Unlock(_handle, kind);
            }

            _handle.Dispose();
        }
    }

    private static SafeFileHandle OpenPortably(string path, OpenMode mode)
    {
        FileMode fileMode = mode switch
        {
            OpenMode.Create => FileMode.OpenOrCreate,
            OpenMode.CreateNew => FileMode.CreateNew,
            _ => FileMode.Open,
        };
        FileAccess access = mode == OpenMode.Read ? FileAccess.Read : FileAccess.ReadWrite;
        bool isNew = fileMode != FileMode.Open && !File.Exists(path);
        SafeFileHandle handle = File.OpenHandle(path, fileMode, access, FileShare.ReadWrite | FileShare.Delete);
        if (isNew && !OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(handle, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        return handle;
    }
}
