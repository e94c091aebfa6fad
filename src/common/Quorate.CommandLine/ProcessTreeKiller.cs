using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Quorate.CommandLine;

/// <summary>
/// Ends a Unix process, and on Linux its descendants too, because a shell passes no signal on to the step that it runs. A process
/// group of their own would be simpler, but would cut them off from the terminal.
/// </summary>
internal static partial class ProcessTreeKiller
{
    private const int Probe = 0;
    private const int Kill = 9;
    private const int Terminate = 15;

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Sends SIGTERM, waits for the processes, and sends SIGKILL to those that outlast the grace period.</summary>
    public static void End(int root, TimeSpan grace)
    {
        long start = Stopwatch.GetTimestamp();
        List<int> processes = FindRunning([root]);
        processes.ForEach(process => _ = Send(process, Terminate));
        while (processes.Count > 0 && Stopwatch.GetElapsedTime(start) < grace)
        {
            Thread.Sleep(s_pollInterval);
            processes = FindRunning(processes);
        }

        processes.ForEach(process => _ = Send(process, Kill));
    }

    /// <summary>
    /// Drops the processes that have ended, whose ids may be reused, and adds the descendants of the others. Parents come first
    /// in the list and so get their signal first, so that a script cannot start its next step when the current one is ended.
    /// </summary>
    private static List<int> FindRunning(List<int> known)
    {
        List<int> found = [.. known.Where(process => Send(process, Probe) == 0)];
        ILookup<int?, int> children = ListAll().Except(found).ToLookup(ParentOf);
        for (int index = 0; index < found.Count; index++)
        {
            found.AddRange(children[found[index]]);
        }

        return found;
    }

    /// <summary>Lists the IDs of all processes; none if /proc is missing, or has the IDs of another PID namespace.</summary>
    private static IEnumerable<int> ListAll() => new FileInfo("/proc/self").LinkTarget != $"{Environment.ProcessId}" ? []
        : Directory.GetDirectories("/proc").Select(path => Path.GetFileName(path)).Where(name => name.All(char.IsAsciiDigit))
            .Select(name => int.Parse(name, CultureInfo.InvariantCulture));

    private static int? ParentOf(int process)
    {
        try
        {
            // The line is "ID (NAME) STATE PARENT ...", and the name may contain anything.
            return File.ReadAllText($"/proc/{process}/stat").Split(") ")[^1].Split(' ') is [_, string parent, ..]
                ? int.Parse(parent, CultureInfo.InvariantCulture) : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Send(int process, int signal);
}
