using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>A file in the file system of the operating system: the operations that are the same on all systems.</summary>
internal abstract class LocalFile(string path, SafeFileHandle handle) : IFile
{
    private readonly List<LockKind> _locks = [];
    private int _isDisposed;

    public string Path => path;

    public long Length => FileErrors.Run("stat", path, () => RandomAccess.GetLength(handle));

    public SafeFileHandle Handle => handle;

    public int Read(long offset, Span<byte> buffer)
    {
        try
        {
            int total = 0;
            while (total < buffer.Length && RandomAccess.Read(handle, buffer[total..], offset + total) is > 0 and int count)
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

    public virtual int? ReadCached(long offset, Span<byte> buffer) => null;

    public void Write(long offset, ReadOnlySpan<byte> data)
    {
        try
        {
            RandomAccess.Write(handle, data, offset);
        }
        catch (Exception error) when (FileErrors.NeedsTranslation(error, path))
        {
            throw FileErrors.Translate("write", path, error);
        }
    }

    public void SetLength(long length) => FileErrors.Run("truncate", path, () => RandomAccess.SetLength(handle, length));

    /// <summary>Only sets the length. That reserves the space on file systems without holes, such as NTFS.</summary>
    public virtual void Preallocate(long length) => SetLength(Math.Max(length, Length));

    public abstract void Sync();

    public virtual void StartWriteback(long offset, long length)
    {
    }

    public bool TryLock(LockKind kind)
    {
        if (!_locks.Contains(kind) && Lock(kind))
        {
            _locks.Add(kind);
        }

        return _locks.Contains(kind);
    }

    public abstract IFileMapping Map(long length);

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            // Unlock explicitly. Closing the file may not release the lock: a child process between fork and exec can hold a copy
            // of the descriptor, and Windows releases it only some time later.
            _locks.ForEach(Unlock);
            handle.Dispose();
        }
    }

    /// <summary>Takes a lock that this file does not hold yet. Returns false if somebody else holds it.</summary>
    protected abstract bool Lock(LockKind kind);

    protected abstract void Unlock(LockKind kind);
}
