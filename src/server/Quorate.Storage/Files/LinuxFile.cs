namespace Quorate.Storage.Files;

/// <summary>A file that uses Linux's own system calls, which are faster than the portable ones.</summary>
internal sealed class LinuxFile(string path, OpenMode mode) : LocalFile(path, Posix.Open(path, mode))
{
    private bool _canReadCached = true;

    public override int? ReadCached(long offset, Span<byte> buffer)
    {
        int? count = _canReadCached ? Posix.ReadCached(Handle, offset, buffer) : null;
        if (count is null)
        {
            _canReadCached = false;
        }

        return count;
    }

    public override void Preallocate(long length)
    {
        if (!Posix.TryAllocate(Handle, Path, length))
        {
            // This file system cannot reserve space, so only extend the file.
            base.Preallocate(length);
        }
    }

    public override void Sync() => Posix.SyncData(Handle, Path);

    public override void StartWriteback(long offset, long length) => Posix.StartWriteback(Handle, offset, length);

    public override IFileMapping Map(long length) => new PosixMapping(Handle, Path, length);

    protected override bool Lock(LockKind kind) => Posix.TryLock(Handle, Path, kind);

    protected override void Unlock(LockKind kind) => Posix.Unlock(Handle, kind);
}
