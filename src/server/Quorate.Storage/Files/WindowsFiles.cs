using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>What file operations need on Windows in order to behave as on Unix.</summary>
internal static partial class WindowsFiles
{
    /// <summary>The <see cref="Exception.HResult"/> if somebody else has locked the bytes.</summary>
    public const int LockViolation = unchecked((int)0x8007_0021);

    private const int SharingViolation = unchecked((int)0x8007_0020);

    /// <summary>Others may read, write, rename and delete a file while it is open.</summary>
    private const FileShare Shared = FileShare.ReadWrite | FileShare.Delete;

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(2);

    public static SafeFileHandle Open(string path, OpenMode mode)
    {
        FileMode fileMode = mode switch
        {
            OpenMode.Create => FileMode.OpenOrCreate,
            OpenMode.CreateNew => FileMode.CreateNew,
            _ => FileMode.Open,
        };
        SafeFileHandle? handle = null;
        Repeat(() => handle = File.OpenHandle(path, fileMode, mode == OpenMode.Read ? FileAccess.Read : FileAccess.ReadWrite,
            Shared), evenIfDenied: false);
        return handle!;
    }

    /// <summary>Opens a directory with the right to write, which a flush needs.</summary>
    public static SafeFileHandle OpenDirectory(string path)
    {
        const FileOptions BackupSemantics = (FileOptions)0x0200_0000;
        return File.OpenHandle(path, FileMode.Open, FileAccess.Write, Shared, BackupSemantics);
    }

    /// <summary>
    /// Repeats an operation for up to two seconds while another program has the file open, as virus scanners and indexers do with
    /// new files. A failed attempt changes nothing.
    /// </summary>
    /// <param name="evenIfDenied">True for renaming and deleting, where Windows reports an open file as "access denied".</param>
    public static void Repeat(Action operation, bool evenIfDenied)
    {
        for (long start = Stopwatch.GetTimestamp(); ; Thread.Sleep(10))
        {
            try
            {
                operation();
                return;
            }
            catch (Exception error) when ((error.HResult == SharingViolation || (evenIfDenied && IsDenied(error)))
                && Stopwatch.GetElapsedTime(start) < s_patience)
            {
                // The file is probably still open in another program. The loop tries again after a pause.
            }
        }
    }

    /// <summary>
    /// Returns the free bytes on the volume of a path. Unlike <see cref="DriveInfo"/>, this also works for network shares, and
    /// for volumes that are mounted in a folder.
    /// </summary>
    public static long FreeSpace(string path)
    {
        string full = Path.GetFullPath(path);
        string directory = File.Exists(full) ? Path.GetDirectoryName(full)! : full;
        if (!GetDiskFreeSpaceExW(Path.TrimEndingDirectorySeparator(directory) + '\\', out long free, out long total, out _))
        {
            throw new IOException(Marshal.GetLastPInvokeErrorMessage());
        }

        return total > 0 ? free : long.MaxValue;
    }

    /// <summary>
    /// Whether an error is "access denied". It compares the result code and not the type, because for a directory with an open
    /// file in it, .NET throws an IOException with this code.
    /// </summary>
    private static bool IsDenied(Exception error) => error.HResult == unchecked((int)0x8007_0005);

    [LibraryImport("kernel32", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool GetDiskFreeSpaceExW(string directory, out long available, out long total, out long free);
}
