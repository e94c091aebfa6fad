using System.Runtime.InteropServices;
using System.Text;

namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Writes a line to standard error and ends the process. On Unix, once <c>Prepare</c> has run, it allocates nothing, and leaves
/// the line out if writing it would block.
/// </summary>
internal static unsafe partial class FatalExit
{
    public const string Message = "the process cannot continue";
    public const string OutOfMemory = "out of memory";

    private const int StandardError = 2;
    private const int Failed = 1;
    private const int MaxName = 64;
    private const short Writable = 4;

    /// <summary>
    /// The C function _exit. It is resolved in advance, because the first call of an imported function allocates memory to look
    /// it up.
    /// </summary>
    private static delegate* unmanaged<int, void> s_exit;

    /// <summary>
    /// Runs the code that writes the line once, without output, so that everything it needs is initialised while there is still
    /// memory.
    /// </summary>
    public static void Prepare()
    {
        if (!OperatingSystem.IsWindows())
        {
            s_exit = (delegate* unmanaged<int, void>)NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "_exit");
            IsWritable();
            Write(-1, "", isOutOfMemory: false);
        }
    }

    public static void WriteAndExit(string task, bool isOutOfMemory)
    {
        if (OperatingSystem.IsWindows())
        {
            Environment.FailFast(isOutOfMemory ? $"{Message}: {OutOfMemory}" : Message);
        }

        if (IsWritable())
        {
            Write(StandardError, task, isOutOfMemory);
        }

        Exit();
    }

    public static void Exit()
    {
        if (OperatingSystem.IsWindows())
        {
            Environment.Exit(Failed);
        }

        s_exit(Failed);
    }

    private static void Write(int file, string task, bool isOutOfMemory)
    {
        Span<byte> line = stackalloc byte[256];
        int length = Copy("{\"level\":\"fatal\",\"ts\":\"", line);
        DateTime.UtcNow.TryFormat(line[length..], out int time, "O");
        length += time;
        length += Copy($"\",\"msg\":\"{Message}\",\"task\":\"", line[length..]);
        length += Copy(task, line.Slice(length, MaxName));
        length += Copy("\",\"error\":\"", line[length..]);
        length += Copy(isOutOfMemory ? OutOfMemory : "the task failed, and the stop did not finish", line[length..]);
        length += Copy("\"}\n", line[length..]);
        _ = WriteTo(file, line, length);
    }

    private static int Copy(string text, Span<byte> target)
    {
        Ascii.FromUtf16(text, target, out int length);
        return length;
    }

    /// <summary>
    /// Whether standard error can be written without blocking. A write to a full pipe that nobody reads would keep the process
    /// from exiting.
    /// </summary>
    private static bool IsWritable()
    {
        var request = new PollRequest(StandardError, Writable, 0);
        return Poll(&request, 1, 0) > 0;
    }

    [LibraryImport("libc", EntryPoint = "poll")]
    private static partial int Poll(PollRequest* requests, nuint count, int milliseconds);

    [LibraryImport("libc", EntryPoint = "write")]
    private static partial nint WriteTo(int file, ReadOnlySpan<byte> data, nint count);

    private readonly record struct PollRequest(int File, short Events, short Result);
}
