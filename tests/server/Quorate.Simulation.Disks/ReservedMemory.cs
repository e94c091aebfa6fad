using System.Runtime.InteropServices;

namespace Quorate.Simulation.Disks;

/// <summary>A large range of zeroed memory at a fixed address. Only the pages that are used take physical memory.</summary>
internal sealed unsafe partial class ReservedMemory
{
    /// <summary>The size of the reserved address range in bytes. Physical memory is taken only for pages that are used.</summary>
    public const long Size = 16L << 30;

    public const int PageSize = 4096;

    private const int WindowsCommit = 0x1000;
    private const int WindowsReserve = 0x2000;
    private const int WindowsRelease = 0x8000;
    private const int WindowsReadWrite = 4;
    private const int UnixReadWrite = 3;

    private long _usable;

    public ReservedMemory()
    {
        int privateAnonymous = OperatingSystem.IsMacOS() ? 0x1002 : 0x4022;
        nint address = OperatingSystem.IsWindows()
            ? VirtualAlloc(0, Size, WindowsReserve, WindowsReadWrite)
            : mmap(0, Size, UnixReadWrite, privateAnonymous, -1, 0);
        Start = address is 0 or -1 ? throw new IOException("no address space for a simulated file") : (byte*)address;
    }

    ~ReservedMemory() => Release();

    public byte* Start { get; }

    /// <summary>Commits the reserved address range up to the given offset. Must be called before that part is accessed.</summary>
    public void Use(long end)
    {
        const long Step = 1 << 16;
        if (OperatingSystem.IsWindows() && end > _usable)
        {
            long rounded = (end + Step - 1) / Step * Step;
            _usable = VirtualAlloc((nint)(Start + _usable), rounded - _usable, WindowsCommit, WindowsReadWrite) != 0 ? rounded
                : throw new IOException("no memory for a simulated file");
        }
    }

    /// <summary>
    /// Sets whether a page is accessible. Accessing an inaccessible page kills the process. Does nothing on Windows, or if the
    /// system's page size is not the one that this class assumes.
    /// </summary>
    public void Protect(long page, bool isAccessible)
    {
        if (!OperatingSystem.IsWindows() && Environment.SystemPageSize == PageSize)
        {
            _ = mprotect((nint)(Start + (page * PageSize)), PageSize, isAccessible ? UnixReadWrite : 0);
        }
    }

    /// <summary>Releases the reserved address range without waiting for the finalizer.</summary>
    public void Free()
    {
        GC.SuppressFinalize(this);
        Release();
    }

    private void Release()
    {
        if (Start is not null)
        {
            _ = OperatingSystem.IsWindows() ? VirtualFree((nint)Start, 0, WindowsRelease) : munmap((nint)Start, Size);
        }
    }

    [LibraryImport("libc")]
    private static partial nint mmap(nint address, long length, int protection, int flags, int descriptor, long offset);

    [LibraryImport("libc")]
    private static partial int mprotect(nint address, long length, int protection);

    [LibraryImport("libc")]
    private static partial int munmap(nint address, long length);

    [LibraryImport("kernel32")]
    private static partial nint VirtualAlloc(nint address, long length, int type, int protection);

    [LibraryImport("kernel32")]
    private static partial int VirtualFree(nint address, long length, int type);
}
