using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>
/// System calls that .NET does not offer. The numbers and structures are the same on Linux for x64 and arm64. macOS uses only
/// <see cref="Open"/>, and locks of the kind <see cref="LockKind.Whole"/>.
/// </summary>
internal static unsafe partial class Posix
{
    private const int NotPermitted = 1;
    private const int NotFound = 2;
    private const int Interrupted = 4;
    private const int Access = 13;
    private const int Invalid = 22;
    private const int NoSpace = 28;
    private const int ReadOnly = 0;
    private const int ReadWrite = 2;
    private const int Create = 0x40;
    private const int Exclusive = 0x80;
    private const int LockExclusive = 2;
    private const int LockNonBlocking = 4;
    private const int LockRelease = 8;
    private const int SetRecordLock = 37;
    private const short WriteLock = 1;
    private const short ReleaseLock = 2;
    private const int ProtectRead = 1;
    private const int MapShared = 1;
    private const int MapNoReserve = 0x4000;

    private static int Again => OperatingSystem.IsMacOS() ? 35 : 11;

    private static int CloseOnExecute => OperatingSystem.IsMacOS() ? 0x100_0000 : 0x8_0000;

    /// <summary>The bytes that "ulimit -v" still allows; <see cref="long.MaxValue"/> if no limit is known.</summary>
    public static long AddressSpaceLeft()
    {
        const int AddressSpace = 9;
        ulong* softAndHard = stackalloc ulong[2];
        if (!OperatingSystem.IsLinux() || getrlimit(AddressSpace, softAndHard) != 0 || softAndHard[0] >= long.MaxValue)
        {
            return long.MaxValue;
        }

        // The first number is the size of all mappings, in pages.
        const string Statistics = "/proc/self/statm";
        long taken = File.Exists(Statistics) && long.TryParse(File.ReadAllText(Statistics).Split(' ')[0], out long pages)
            ? pages * Environment.SystemPageSize
            : 0;
        return Math.Max((long)softAndHard[0] - taken, 0);
    }

    /// <summary>
    /// Opens a file with the system call open. It can create a file only on Linux. The methods of .NET are not used because they
    /// take a shared flock. That would conflict with the lock of the database, and also with the locks of the log on NFS and on
    /// kernels without record locks.
    /// </summary>
    public static SafeFileHandle Open(string path, OpenMode mode)
    {
        int flags = mode switch
        {
            OpenMode.Read => ReadOnly,
            OpenMode.Create => ReadWrite | Create,
            OpenMode.CreateNew => ReadWrite | Create | Exclusive,
            _ => ReadWrite,
        };
        flags |= CloseOnExecute;
        int descriptor;
        while ((descriptor = open(path, flags, UnixFileMode.UserRead | UnixFileMode.UserWrite)) < 0)
        {
            Fail("open", path);
        }

        return new SafeFileHandle(descriptor, ownsHandle: true);
    }

    /// <summary>
    /// Reads as much as is in the page cache (RWF_NOWAIT). Returns null after an error, usually because the C library, the
    /// kernel, the file system or a sandbox lacks the call. An ordinary read then reports any error of the disk.
    /// </summary>
    public static int? ReadCached(SafeFileHandle handle, long offset, Span<byte> buffer)
    {
        const int NoWait = 8;
        try
        {
            fixed (byte* start = buffer)
            {
                nint* vector = stackalloc nint[] { (nint)start, buffer.Length };
                if (preadv2(handle, vector, 1, offset, NoWait) is >= 0 and var count)
                {
                    return (int)count;
                }
            }

            return Marshal.GetLastPInvokeError() is var error && (error == Again || error == Interrupted) ? 0 : null;
        }
        catch (EntryPointNotFoundException)
        {
            return null;
        }
    }

    public static void SyncData(SafeFileHandle handle, string path)
    {
        while (fdatasync(handle) != 0)
        {
            Fail("fdatasync", path);
        }
    }

    /// <summary>
    /// Reserves disk space for the first <paramref name="length"/> bytes of a file. Throws <see cref="IOException"/> if the disk
    /// is full. Returns false after any other error, usually because the file system does not support the call.
    /// </summary>
    public static bool TryAllocate(SafeFileHandle handle, string path, long length)
    {
        // Where the file system lacks the call, glibc's posix_fallocate would write to every block instead, while puts wait.
        int error;
        do
        {
            error = fallocate(handle, mode: 0, offset: 0, length) == 0 ? 0 : Marshal.GetLastPInvokeError();
        }
        while (error == Interrupted);

        return error == NoSpace ? throw Error("fallocate", path, error) : error == 0;
    }

    /// <summary>Lets Linux begin to write a part of a file. An error is ignored here: the next sync reports it.</summary>
    public static void StartWriteback(SafeFileHandle handle, long offset, long length)
    {
        const uint Write = 2;
        _ = sync_file_range(handle, offset, length, Write);
    }

    /// <summary>Returns the number of hard links to a file; null if Linux does not say.</summary>
    public static uint? CountNames(SafeFileHandle handle)
    {
        const int EmptyPath = 0x1000;
        const uint Links = 0x4;
        return statx(handle, "", EmptyPath, Links, out FileStatus status) == 0 && (status.Known & Links) != 0
            ? status.Links
            : null;
    }

    /// <summary>
    /// Returns when a file or its attributes last changed. Unlike the time of the last write, no tool can set it. Null if the
    /// system does not say.
    /// </summary>
    public static DateTimeOffset? GetChangeTime(string path)
    {
        const int WorkingDirectory = -100;
        const uint Changed = 0x80;
        using var start = new SafeFileHandle(WorkingDirectory, ownsHandle: false);
        return OperatingSystem.IsLinux() && statx(start, path, 0, Changed, out FileStatus status) == 0
            && (status.Known & Changed) != 0
            ? DateTimeOffset.FromUnixTimeSeconds(status.ChangeSeconds).AddTicks(status.ChangeNanoseconds / 100)
            : null;
    }

    /// <summary>Whether a file is open or mapped other than through this handle; null if Linux does not say.</summary>
    public static bool? IsOpenElsewhere(SafeFileHandle handle)
    {
        // Linux grants a write lease on a file only if no other descriptor has it open. So try to take one, and release it.
        const int SetLease = 1024;
        if (fcntl(handle, SetLease, WriteLock) == 0 && fcntl(handle, SetLease, ReleaseLock) == 0)
        {
            return false;
        }

        return Marshal.GetLastPInvokeError() == Again ? true : null;
    }

    public static bool TryLock(SafeFileHandle handle, string path, LockKind kind)
    {
        int result = kind == LockKind.Whole ? flock(handle, LockExclusive | LockNonBlocking) : RecordLock(handle, WriteLock);
        if (result == 0)
        {
            return true;
        }

        if (Marshal.GetLastPInvokeError() is var error && error != Again && error != Access)
        {
            Fail("lock", path);
        }

        return false;
    }

    public static void Unlock(SafeFileHandle handle, LockKind kind)
    {
        // Ignore errors: the caller closes the descriptor next.
        _ = kind == LockKind.Whole ? flock(handle, LockRelease) : RecordLock(handle, ReleaseLock);
    }

    public static byte* Map(SafeFileHandle handle, string path, long length)
    {
        nint address = mmap(0, (nuint)length, ProtectRead, MapShared | MapNoReserve, handle, 0);
        if (address == -1)
        {
            Fail("mmap", path);
        }

        return (byte*)address;
    }

    public static void Unmap(byte* pointer, long length) => munmap((nint)pointer, (nuint)length);

    private static int RecordLock(SafeFileHandle handle, short type)
    {
        var request = new FileLock { Type = type };
        int result = fcntl(handle, SetRecordLock, &request);
        if (result == 0 || Marshal.GetLastPInvokeError() != Invalid)
        {
            return result;
        }

        // The kernel has no open-file-description locks. etcd uses flock then, too.
        return flock(handle, type == WriteLock ? LockExclusive | LockNonBlocking : LockRelease);
    }

    /// <summary>Throws for the error of the last call, unless it was only interrupted.</summary>
    private static void Fail(string call, string path)
    {
        int error = Marshal.GetLastPInvokeError();
        if (error != Interrupted)
        {
            throw Error(call, path, error);
        }
    }

    private static IOException Error(string call, string path, int error) => error switch
    {
        NotFound => FileErrors.NotFound(call, path),
        Access or NotPermitted => FileErrors.Translate(call, path, new UnauthorizedAccessException()),
        _ => new IOException($"{call} {path}: {Marshal.GetPInvokeErrorMessage(error)}", error),
    };

    /// <summary>The C structure "flock" on 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct FileLock
    {
        public short Type;
        public short Whence;
        public long Start;
        public long Length;
        public int Process;
    }

    /// <summary>The C structure "statx", which is the same on all processors.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct FileStatus
    {
        [FieldOffset(0)]
        public uint Known;

        [FieldOffset(16)]
        public uint Links;

        [FieldOffset(96)]
        public long ChangeSeconds;

        [FieldOffset(104)]
        public uint ChangeNanoseconds;
    }

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int statx(SafeFileHandle handle, string path, int flags, uint wanted, out FileStatus status);

    [LibraryImport("libc")]
    private static partial int getrlimit(int resource, ulong* limits);

    [LibraryImport("libc")]
    private static partial int sync_file_range(SafeFileHandle handle, long offset, long length, uint flags);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fcntl(SafeFileHandle handle, int command, nint argument);

    [LibraryImport("libc", SetLastError = true)]
    private static partial nint preadv2(SafeFileHandle handle, nint* vectors, int count, long offset, int flags);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fdatasync(SafeFileHandle handle);

    [LibraryImport("libc", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int open(string path, int flags, UnixFileMode mode);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fallocate(SafeFileHandle handle, int mode, long offset, long length);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int flock(SafeFileHandle handle, int operation);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fcntl(SafeFileHandle handle, int command, FileLock* request);

    [LibraryImport("libc", SetLastError = true)]
    private static partial nint mmap(nint address, nuint length, int protection, int flags, SafeFileHandle handle, long offset);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int munmap(nint address, nuint length);
}
