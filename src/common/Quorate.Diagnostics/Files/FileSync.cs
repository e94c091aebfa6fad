using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Diagnostics.Files;

/// <summary>
/// Makes a file durable on any system, and reports a failure. Use it instead of <see cref="FileStream.Flush(bool)"/> and
/// <see cref="RandomAccess.FlushToDisk"/>: on Unix, those return normally if the file system has become read-only (EROFS).
/// </summary>
internal static partial class FileSync
{
    private const int Interrupted = 4;
    private const int Invalid = 22;
    private const int UnknownControl = 25;
    private const int NotSupportedOnMacs = 45;

    /// <summary>F_FULLFSYNC. On macOS, fsync leaves the data in the cache of the drive.</summary>
    private const int FullSync = 51;

    /// <summary>Writes the buffer of a stream to its file, and makes the file durable. Pipes and devices need no sync.</summary>
    /// <exception cref="IOException">The disk is full or has failed.</exception>
    public static void Run(FileStream file)
    {
        file.Flush();
        if (OperatingSystem.IsWindows())
        {
            file.Flush(flushToDisk: true);
        }
        else if (file.CanSeek && SyncOnUnix(file.SafeFileHandle) is not (0 or Invalid) and int error)
        {
            throw Failure(file.Name, error);
        }
    }

    /// <summary>Makes a file or a directory durable.</summary>
    /// <exception cref="IOException">The disk is full or has failed.</exception>
    public static void Run(SafeFileHandle handle, string path)
    {
        if (!OperatingSystem.IsWindows())
        {
            if (SyncOnUnix(handle) is not 0 and int error)
            {
                throw Failure(path, error);
            }

            return;
        }

        try
        {
            RandomAccess.FlushToDisk(handle);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"fsync {path}: {error.Message}", error);
        }
    }

    /// <summary>Syncs a file with F_FULLFSYNC on macOS and with fsync elsewhere. Returns 0 on success, otherwise errno.</summary>
    private static int SyncOnUnix(SafeFileHandle handle)
    {
        bool isFull = OperatingSystem.IsMacOS();
        while ((isFull ? fcntl(handle, FullSync) : fsync(handle)) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            if (isFull && error is Invalid or UnknownControl or NotSupportedOnMacs)
            {
                // Some file systems have only fsync. They differ in the error with which they say so.
                isFull = false;
            }
            else if (error != Interrupted)
            {
                return error;
            }
        }

        return 0;
    }

    private static IOException Failure(string path, int error) =>
        new($"fsync {path}: {Marshal.GetPInvokeErrorMessage(error)}", error);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fcntl(SafeFileHandle handle, int command);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fsync(SafeFileHandle handle);
}
