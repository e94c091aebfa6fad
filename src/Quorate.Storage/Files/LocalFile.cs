using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>A file in the file system of the operating system.</summary>
internal sealed class LocalFile : IFile
{
    private readonly SafeFileHandle _handle;
    private readonly List<LockKind> _locks = [];
    private readonly bool _isWritable;
    private int _isDisposed;

    private LocalFile(string path, SafeFileHandle handle, bool isWritable)
    {
        _isWritable = isWritable;
        Path = path;
        _handle = handle;
    }

    public string Path { get; }

    public long Length => RandomAccess.GetLength(_handle);

    public static LocalFile Open(string path, OpenMode mode)
    {
        FileMode fileMode = mode switch
        {
            OpenMode.Create => FileMode.OpenOrCreate,
            OpenMode.CreateNew => FileMode.CreateNew,
            _ => FileMode.Open,
        };
        FileAccess access = mode == OpenMode.Read ? FileAccess.Read : FileAccess.ReadWrite;
        bool isNew = mode != OpenMode.Read && mode != OpenMode.ReadWrite && !File.Exists(path);

        // .NET locks each file that it opens. These flags make that lock shared, so that it has no effect. TryLock takes the lock
        // that counts.
        SafeFileHandle handle = File.OpenHandle(path, fileMode, access, FileShare.ReadWrite | FileShare.Delete);
        if (isNew && !OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(handle, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }

        return new LocalFile(path, handle, isWritable: mode != OpenMode.Read);
    }

    public int Read(long offset, Span<byte> buffer)
    {
        int total = 0;
        while (total < buffer.Length)
        {
            int count = RandomAccess.Read(_handle, buffer[total..], offset + total);
            if (count == 0)
            {
                break;
            }

            total += count;
        }

        return total;
    }

    public void Write(long offset, ReadOnlySpan<byte> data) => RandomAccess.Write(_handle, data, offset);

    public void SetLength(long length) => RandomAccess.SetLength(_handle, length);

    public void Preallocate(long length)
    {
        if (OperatingSystem.IsWindows() || !Posix.TryAllocate(_handle, length))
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

            if (_isWritable)
            {
                DeletedFiles.Close(_handle);
            }
            else
            {
                _handle.Dispose();
            }
        }
    }
}
