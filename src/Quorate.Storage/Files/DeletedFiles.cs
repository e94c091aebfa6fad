using System.Diagnostics;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>
/// Returns the space of large deleted files to the file system piece by piece, on a thread of its own. Freeing it at once stops a
/// disk with TRIM for half a millisecond per MB, and every sync of the log waits behind that.
/// </summary>
internal static class DeletedFiles
{
    /// <summary>The number of bytes that are freed at once.</summary>
    public const long Piece = 1 << 20;

    /// <summary>Files up to this size in bytes are freed at once.</summary>
    public const long Small = 8 * Piece;

    /// <summary>With more waiting files than this, the space is needed more than the pauses.</summary>
    private const int FewFiles = 4;

    private static readonly Queue<SafeFileHandle> s_files = [];

    /// <summary>
    /// Closes a file that is open for writing and not mapped. If nothing else refers to it, that takes a while.
    /// </summary>
    public static void Close(SafeFileHandle file)
    {
        if (!OperatingSystem.IsLinux() || Posix.SizeOfOrphan(file) is not > Small)
        {
            file.Dispose();
            return;
        }

        lock (s_files)
        {
            s_files.Enqueue(file);
            if (s_files.Count == 1)
            {
                new Thread(FreeAll) { Name = "deleted-files", IsBackground = true }.UnsafeStart();
            }
        }
    }

    private static void FreeAll()
    {
        for (bool hasMore = true; hasMore;)
        {
            SafeFileHandle file;
            lock (s_files)
            {
                file = s_files.Peek();
            }

            Free(file);
            lock (s_files)
            {
                s_files.Dequeue();
                hasMore = s_files.Count > 0;
            }
        }
    }

    private static void Free(SafeFileHandle file)
    {
        try
        {
            for (long length = RandomAccess.GetLength(file) - Piece; length > 0; length -= Piece)
            {
                long start = Stopwatch.GetTimestamp();
                RandomAccess.SetLength(file, length);
                if (s_files.Count <= FewFiles)
                {
                    Thread.Sleep(2 * Stopwatch.GetElapsedTime(start));
                }
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Closing the file frees the rest.
        }
        finally
        {
            file.Dispose();
        }
    }
}
