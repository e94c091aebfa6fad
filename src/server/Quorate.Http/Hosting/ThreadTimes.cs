using System.Globalization;

namespace Quorate.Http.Hosting;

/// <summary>
/// Reads the processor time of each thread from /proc (proc(5)). The member's loops run on named threads, so the result shows
/// which one is busy.
/// </summary>
internal static class ThreadTimes
{
    /// <summary>The unit in which Linux reports processor time: clock ticks per second.</summary>
    private const double TicksPerSecond = 100;

    /// <summary>
    /// Returns, by thread id, each thread's name and the seconds of processor time that it has used; empty if there is no /proc.
    /// </summary>
    public static IReadOnlyDictionary<int, (string Name, double Seconds)> Read()
    {
        var times = new Dictionary<int, (string, double)>();
        if (!Directory.Exists("/proc/self/task"))
        {
            return times;
        }

        foreach (string directory in Directory.GetDirectories("/proc/self/task"))
        {
            try
            {
                string line = File.ReadAllText(Path.Combine(directory, "stat"));

                // The name is the second field. It is in parentheses and may contain spaces, so only the rest of the line is
                // split. User and system time, the 14th and 15th field, then have the indexes 11 and 12.
                int begin = line.IndexOf('(', StringComparison.Ordinal), end = line.LastIndexOf(')');
                string[] fields = line[(end + 2)..].Split(' ');
                double ticks = double.Parse(fields[11], CultureInfo.InvariantCulture)
                    + double.Parse(fields[12], CultureInfo.InvariantCulture);
                times[int.Parse(Path.GetFileName(directory), CultureInfo.InvariantCulture)] =
                    (line[(begin + 1)..end], ticks / TicksPerSecond);
            }
            catch (IOException)
            {
                // The thread has ended meanwhile.
            }
        }

        return times;
    }
}
