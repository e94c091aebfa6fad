using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Quorate.Storage.Files;

namespace Quorate.Backup.Offline;

/// <summary>
/// A database file as a private copy in the memory of this process. What is written to it never reaches the disk, and no copy is
/// made on the disk. If a running member uses the file, it is read as a whole between two of that member's commits.
/// </summary>
internal sealed unsafe partial class InMemoryFileCopy : IFile
{
    private const int SharedLock = 1;
    private const int WithoutWaiting = 4;
    private const int ReadAndWrite = 3;
    private const int Private = 2;
    private const int Fixed = 0x10;
    private const int Anonymous = 0x20;
    private const int WithoutReserve = 0x4000;
    private const int Chunk = 16 << 20;
    private const int PageOfMemory = 1 << 16;

    /// <summary>
    /// The bytes of address space that are reserved, in addition to a multiple of the file's length, so that the copy can grow.
    /// The portable file layer reserves only a quarter of this.
    /// </summary>
    private const long Headroom = 1L << 30;

    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    private readonly LocalFile _file;
    private readonly byte* _start;
    private readonly long _room;
    private bool _isDisposed;

    private InMemoryFileCopy(LocalFile file)
    {
        _file = file;
        Length = file.Length;
        if (s_files.IsPortable)
        {
            // The portable file layer is the one for systems other than Linux. Reserve less room with it, because Windows counts
            // this memory as used even if it is never touched.
            _room = (2 * Length) + (Headroom / 4);
            _start = Allocate();
            return;
        }

        _room = (4 * Length) + Headroom;
        _start = (byte*)Map(0, (nuint)_room, ReadAndWrite, Private | Anonymous | WithoutReserve, -1, 0);
        if ((nint)_start == -1)
        {
            throw new IOException($"mmap {Path}: {Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError())}");
        }
    }

    public string Path => _file.Path;

    public long Length { get; private set; }

    /// <summary>
    /// Opens an existing file. Throws a <see cref="BackupException"/> if a member changes it faster than it can be read.
    /// </summary>
    /// <param name="patience">How long to keep trying to read a file that a member changes; 0 for no limit.</param>
    public static InMemoryFileCopy Open(string path, TimeSpan patience)
    {
        var source = (LocalFile)s_files.Open(path, OpenMode.Read);
        InMemoryFileCopy? file = null;
        try
        {
            file = new InMemoryFileCopy(source);
            if (!TryExcludeMember(source))
            {
                file.ReadBetweenCommits(patience);
            }
            else if (s_files.IsPortable)
            {
                file.ReadContent();
                source.Dispose();
            }
            else
            {
                file.MapContent();
            }

            return file;
        }
        catch (NotSupportedException) when (file is null)
        {
            source.Dispose();
            throw new BackupException($"{path} is a pipe or a terminal, and this command needs a regular file");
        }
        catch
        {
            file?.Dispose();
            source.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Whether a member has the database open, which its lock on the file shows. It is false if the file is missing, or an I/O
    /// error prevents the check.
    /// </summary>
    public static bool IsInUse(string path)
    {
        try
        {
            using var file = (LocalFile)s_files.Open(path, OpenMode.Read);
            return !TryExcludeMember(file);
        }
        catch (IOException)
        {
            return false;
        }
    }

    public int Read(long offset, Span<byte> buffer)
    {
        int count = (int)Math.Clamp(Length - offset, 0, buffer.Length);
        new ReadOnlySpan<byte>(_start + offset, count).CopyTo(buffer);
        return count;
    }

    public void Write(long offset, ReadOnlySpan<byte> data)
    {
        SetLength(Math.Max(Length, offset + data.Length));
        data.CopyTo(new Span<byte>(_start + offset, data.Length));
    }

    public void SetLength(long length) => Length = length <= _room
        ? length
        : throw new IOException($"{Path}: the database grows too large to be worked on in memory");

    public void Preallocate(long length) => SetLength(Math.Max(length, Length));

    public void Sync()
    {
        // There is nothing to sync, because changes are never meant to reach the disk.
    }

    public bool TryLock(LockKind kind) => true;

    public IFileMapping Map(long length) => length <= _room ? new View(_start, length)
        : throw new IOException($"{Path}: the database grows too large to be worked on in memory");

    public void Dispose()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        if (s_files.IsPortable)
        {
            NativeMemory.Free(_start);
        }
        else
        {
            _ = Unmap((nint)_start, (nuint)_room);
        }

        _file.Dispose();
    }

    /// <summary>Takes a lock that keeps a member from opening the file. Returns false if one has it open.</summary>
    private static bool TryExcludeMember(LocalFile file) =>
        s_files.IsPortable ? file.TryLock(LockKind.Whole) : Lock(file.Handle, SharedLock | WithoutWaiting) == 0;

    private byte* Allocate()
    {
        try
        {
            return (byte*)NativeMemory.AllocZeroed((nuint)_room);
        }
        catch (OutOfMemoryException error)
        {
            throw new IOException($"{Path}: the database is too large to be worked on in memory", error);
        }
    }

    private void ReadContent()
    {
        SetLength(_file.Length);
        try
        {
            Parallel.For(0, (Length + Chunk - 1) / Chunk, chunk =>
            {
                long offset = chunk * Chunk;
                _file.Read(offset, new Span<byte>(_start + offset, (int)Math.Min(Chunk, Length - offset)));
            });
        }
        catch (AggregateException error) when (error.InnerException is IOException first)
        {
            throw new IOException(first.Message, first);
        }
    }

    /// <summary>
    /// Maps the file copy-on-write, so that its pages are read only when they are needed. That is safe because the lock that
    /// <c>TryExcludeMember</c> has taken keeps members from changing the file.
    /// </summary>
    private void MapContent()
    {
        if (Length > 0 && Map((nint)_start, (nuint)Length, ReadAndWrite, Private | Fixed | WithoutReserve,
            (int)_file.Handle.DangerousGetHandle(), 0) == -1)
        {
            throw new IOException($"mmap {Path}: {Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError())}");
        }
    }

    /// <summary>
    /// Reads a file that a running member changes. A commit overwrites only pages that the state before it does not use, so the
    /// pages of a state stay intact until the next commit is complete. If the meta pages are the same before and after the
    /// reading, no commit has completed meanwhile, and the copy is consistent. Otherwise it is read again.
    /// </summary>
    private void ReadBetweenCommits(TimeSpan patience)
    {
        long start = Stopwatch.GetTimestamp();
        byte[] before = Metas();
        do
        {
            // Wait briefly for a commit, which shows as a change of the meta pages. Starting to read just after a commit leaves
            // the most time until the next.
            for (int wait = 0; wait < 60 && Metas().AsSpan().SequenceEqual(before); wait++)
            {
                Thread.Sleep(2);
            }

            before = Metas();
            ReadContent();
            if (Metas().AsSpan().SequenceEqual(before))
            {
                return;
            }
        }
        while (patience == TimeSpan.Zero || Stopwatch.GetElapsedTime(start) < patience);

        throw new BackupException(
            $"{Path} is used by a running member, which changes it faster than it can be read: "
            + "take a snapshot with `etcdctl snapshot save`, and look at that");
    }

    /// <summary>
    /// Returns the first bytes of the database's two meta pages, one of which changes with each commit. The page size is not
    /// known here, so the second page is read at its offset for each page size from 1 to 64 KiB.
    /// </summary>
    private byte[] Metas()
    {
        const int Size = 80;
        var all = new byte[Size * 8];
        _file.Read(0, all.AsSpan(0, Size));
        for (int part = 1, page = 1024; page <= PageOfMemory; part++, page *= 2)
        {
            _file.Read(page, all.AsSpan(part * Size, Size));
        }

        return all;
    }

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Lock(SafeFileHandle file, int operation);

    [LibraryImport("libc", EntryPoint = "mmap", SetLastError = true)]
    private static partial nint Map(nint address, nuint length, int protection, int flags, int file, long offset);

    [LibraryImport("libc", EntryPoint = "munmap")]
    private static partial int Unmap(nint address, nuint length);

    private sealed class View(byte* start, long length) : IFileMapping
    {
        public byte* Pointer => start;

        public long Length => length;

        public void Dispose()
        {
            // There is nothing to release, because the memory belongs to the InMemoryFileCopy.
        }
    }
}
