namespace Quorate.Storage.Files;

/// <summary>
/// An open file that is read and written at given offsets. Any number of threads may read at any time, but only one thread may
/// write at a time.
/// </summary>
internal interface IFile : IDisposable
{
    string Path { get; }

    /// <summary>The length in bytes.</summary>
    long Length { get; }

    /// <summary>
    /// Reads from an offset until the buffer is full or the file ends. Returns the number of bytes; 0 at the end of the file.
    /// </summary>
    int Read(long offset, Span<byte> buffer);

    /// <summary>
    /// Like <see cref="Read"/>, but reads only what is in the page cache. Returns null if the system cannot do that. The result
    /// is a hint: a short read says nothing about the file, and on Linux 5.9 and 5.10 not even about the cache.
    /// </summary>
    int? ReadCached(long offset, Span<byte> buffer) => null;

    /// <summary>Writes all of the data. It becomes durable with the next <see cref="Sync"/>.</summary>
    void Write(long offset, ReadOnlySpan<byte> data);

    /// <summary>Truncates the file, or extends it with zeros.</summary>
    void SetLength(long length);

    /// <summary>Extends the file to a length in bytes, and reserves the disk space for it if possible.</summary>
    void Preallocate(long length);

    /// <summary>Makes all earlier writes durable (fdatasync).</summary>
    void Sync();

    /// <summary>
    /// Begins to write a part of the file to the disk, without waiting, and without making it durable. A later <see cref="Sync"/>
    /// then does not occupy the disk with everything at once.
    /// </summary>
    void StartWriteback(long offset, long length)
    {
    }

    /// <summary>
    /// Tries to take an exclusive advisory lock. Returns false at once if it is held through another open file, usually by
    /// another process. <see cref="IDisposable.Dispose"/> releases the lock.
    /// </summary>
    bool TryLock(LockKind kind);

    /// <summary>
    /// Maps the first <paramref name="length"/> bytes of the file into memory, read-only and shared, so that later writes to the
    /// file are visible in the mapping. The length may exceed the file's; the mapping may then end where the file ends now.
    /// Dispose the mapping before the file.
    /// </summary>
    IFileMapping Map(long length);
}
