using System.Diagnostics;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>
/// Returns the space of large files that this process deletes to the file system piece by piece, in the background. Freeing it at
/// once stops a disk with TRIM for half a millisecond per MB, and every sync of the log waits behind that. Only for Linux.
/// </summary>
internal static class GradualFileDeleter
{
    /// <summary>
    /// The number of bytes by which a file is shortened in one step, so that no step occupies the disk for long.
    /// </summary>
    public const long Piece = 1 << 20;

    /// <summary>Deleted files of up to this many bytes are freed at once, except within <c>FreeNow</c>.</summary>
    private const long Small = 8 * Piece;

    /// <summary>
    /// If more files than this wait to be freed, the pauses between pieces are skipped, because the space is needed more
    /// urgently.
    /// </summary>
    private const int FewFiles = 4;

    /// <summary>
    /// How long to wait for other handles of a deleted file to be closed. If one stays open longer, the file is left alone, and
    /// the system frees it all at once when that handle is closed.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(1);

    private static readonly Lock s_turn = new();
    private static int s_waiting;

    [ThreadStatic]
    private static List<SafeFileHandle>? t_urgent;

    /// <summary>
    /// Runs an action that deletes files, and then frees their space in small steps on this thread, without pauses.
    /// </summary>
    /// <param name="run">
    /// Is given the deletion, and then each truncation, and must run it. So the caller can take the freed space after each one.
    /// </param>
    public static void FreeNow(Action delete, Action<Action> run)
    {
        List<SafeFileHandle> files = t_urgent = [];
        try
        {
            run(delete);
            foreach (SafeFileHandle file in files.Where(file => Posix.IsOpenElsewhere(file) == false))
            {
                for (long length = RandomAccess.GetLength(file); length > 0; length -= DiskSpaceReserve.Step)
                {
                    run(() => RandomAccess.SetLength(file, Math.Max(length - DiskSpaceReserve.Step, 0)));
                }
            }
        }
        finally
        {
            t_urgent = null;
            files.ForEach(file => file.Dispose());
        }
    }

    /// <summary>
    /// Runs an action that deletes or replaces a file, and then frees the old file's space gradually. The task ends when the
    /// background thread has closed the file. If nothing is left to that thread, as for a small file or within <c>FreeNow</c>,
    /// the task has ended already.
    /// </summary>
    /// <remarks>
    /// Freeing truncates the file, which would destroy the data of another hard link to it. So it is done only if the file had
    /// one link before the action and has none afterwards. That change also proves that the file system counts links at all.
    /// </remarks>
    public static Task Unlink(string path, Action unlink)
    {
        // Open the file first. The system does not free the space of a deleted file while it is open, so it can be freed in
        // pieces.
        SafeFileHandle? file = OpenIfLarge(path);
        try
        {
            bool hadOneName = file is not null && Posix.CountNames(file) == 1;
            unlink();
            if (!hadOneName || Posix.CountNames(file!) != 0)
            {
                return Task.CompletedTask;
            }

            SafeFileHandle orphan = file!;
            file = null;
            if (t_urgent is { } urgent)
            {
                urgent.Add(orphan);
                return Task.CompletedTask;
            }

            return FreeInBackground(orphan);
        }
        finally
        {
            file?.Dispose();
        }
    }

    /// <summary>
    /// Sleeps for 10 ms and returns true if deleted files are still being freed in the background, so that a write which found
    /// the disk full can try again. Otherwise returns false at once.
    /// </summary>
    public static bool WaitBriefly()
    {
        if (Volatile.Read(ref s_waiting) == 0)
        {
            return false;
        }

        Thread.Sleep(10);
        return true;
    }

    private static SafeFileHandle? OpenIfLarge(string path)
    {
        try
        {
            return new FileInfo(path) is { Exists: true } info && info.Length > (t_urgent is null ? Small : 0)
                ? Posix.Open(path, OpenMode.ReadWrite)
                : null;
        }
        catch (IOException)
        {
            // The file can still be deleted. Its space is then freed all at once.
            return null;
        }
    }

    private static Task FreeInBackground(SafeFileHandle file)
    {
        Interlocked.Increment(ref s_waiting);
        try
        {
            return Task.Factory.StartNew(() => Free(file), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        catch (TaskSchedulerException)
        {
            // The system refuses another thread, so the space is freed at once.
            Close(file);
            return Task.CompletedTask;
        }
    }

    private static void Free(SafeFileHandle file)
    {
        try
        {
            bool? isShared;
            long start = Stopwatch.GetTimestamp();
            while ((isShared = Posix.IsOpenElsewhere(file)) == true && Stopwatch.GetElapsedTime(start) < s_patience)
            {
                Thread.Sleep(100);
            }

            if (isShared == false)
            {
                Empty(file);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Closing the file frees the rest.
        }
        finally
        {
            Close(file);
        }
    }

    private static void Close(SafeFileHandle file)
    {
        file.Dispose();
        Interlocked.Decrement(ref s_waiting);
    }

    private static void Empty(SafeFileHandle file)
    {
        lock (s_turn)
        {
            for (long length = RandomAccess.GetLength(file) - Piece; length > 0; length -= Piece)
            {
                long start = Stopwatch.GetTimestamp();
                RandomAccess.SetLength(file, length);
                if (Volatile.Read(ref s_waiting) <= FewFiles)
                {
                    Thread.Sleep(2 * Stopwatch.GetElapsedTime(start));
                }
            }
        }
    }
}
