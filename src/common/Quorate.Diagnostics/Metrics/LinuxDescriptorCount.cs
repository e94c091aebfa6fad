using System.Runtime.InteropServices;

namespace Quorate.Diagnostics.Metrics;

/// <summary>Counts the open files of this process. A listing through .NET would follow each link in the directory.</summary>
internal static partial class LinuxDescriptorCount
{
    private const string Folder = "/proc/self/fd";

    /// <summary>Since Linux 6.2, the number is the size of the directory. Before, that size is 0.</summary>
    public static long Read()
    {
        const uint WantsSize = 0x200;
        return statx(0, Folder, 0, WantsSize, out FileStatus status) == 0 && status.Size > 0 ? status.Size : List();
    }

    /// <summary>Returns 0 if there is no /proc.</summary>
    internal static long List()
    {
        const int TooManyOpenFiles = 24;
        nint directory = opendir(Folder);
        if (directory == 0)
        {
            return Marshal.GetLastPInvokeError() == TooManyOpenFiles ? throw new IOException("too many open files") : 0;
        }

        long count = -3; // for ".", ".." and the descriptor of this listing
        while (readdir(directory) != 0)
        {
            count++;
        }

        _ = closedir(directory);
        return count;
    }

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int statx(int start, string path, int flags, uint wanted, out FileStatus status);

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial nint opendir(string path);

    [LibraryImport("libc")]
    private static partial nint readdir(nint directory);

    [LibraryImport("libc")]
    private static partial int closedir(nint directory);

    /// <summary>The C structure "statx", which is the same on all processors.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct FileStatus
    {
        [FieldOffset(40)]
        public long Size;
    }
}
