using System.Runtime.InteropServices;

namespace Quorate.CommandLine;

/// <summary>
/// Ensures that standard input, output and error are open. A program can be started without them, for example by a daemon or by
/// "etcdctl put k &lt;&amp;-". The next files that it opens then get the descriptors 0, 1 or 2. A read from standard input could
/// wait forever, and log messages could be written into a database.
/// </summary>
internal static partial class StandardStreams
{
    private const int Count = 3;
    private const int GetFlags = 1;
    private const int ClosedOnExecute = 1;
    private const int ReadAndWrite = 2;

    /// <summary>
    /// On Linux, opens /dev/null in place of missing streams and restarts the program. The restart is necessary because .NET may
    /// already use the number of a missing stream for a file of its own. Call this before the program does anything that must not
    /// happen twice.
    /// </summary>
    public static void EnsureOpen()
    {
        const string Nothing = "/dev/null";

        // Streams that the program has inherited are never "close on exec". A file with that mark was opened later by .NET, so
        // the stream was missing.
        int[] missing = !OperatingSystem.IsLinux() ? []
            : [.. Enumerable.Range(0, Count).Where(file => Control(file, GetFlags) is -1 or ClosedOnExecute)];
        if (missing.Length == 0 || !ProcessRestarter.IsPossible)
        {
            return;
        }

        int nothing = Open(Nothing, ReadAndWrite);
        foreach (int file in missing)
        {
            _ = Duplicate(nothing, file);
        }

        if (nothing >= Count)
        {
            _ = Close(nothing);
        }

        // If the restart fails, continue without it.
        ProcessRestarter.Restart();
    }

    /// <summary>
    /// Opens standard input. On Unix it uses the file descriptor directly, because .NET's own stream would change the modes of a
    /// terminal, and echo what is typed, including passwords.
    /// </summary>
    public static Stream OpenInput() => OperatingSystem.IsMacOS() || File.Exists("/proc/self/fd/0")
        ? new FileStream(Console.OpenStandardInputHandle(), FileAccess.Read, bufferSize: 0)
        : Console.OpenStandardInput();

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int file, int command);

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "dup2")]
    private static partial int Duplicate(int from, int to);

    [LibraryImport("libc", EntryPoint = "close")]
    private static partial int Close(int file);
}
