using System.Diagnostics;
using System.Globalization;

namespace Quorate.Diagnostics.Metrics;

/// <summary>Metrics that the operating system provides for the process (spec 06 §15.8).</summary>
internal static class ProcessMetrics
{
    private const double Unlimited = -1;

    public static void Register(MetricRegistry registry)
    {
        registry.Counter("process_cpu_seconds_total", "Seconds of processor time.",
            Read(process => process.TotalProcessorTime.TotalSeconds));
        registry.Gauge("process_resident_memory_bytes", "Bytes of memory in use.", Read(process => process.WorkingSet64));
        registry.Gauge("process_virtual_memory_bytes", "Bytes of address space in use.",
            Read(process => process.VirtualMemorySize64));
        registry.Gauge("process_virtual_memory_max_bytes", "Maximum address space in bytes, -1 for no limit.", () =>
            Limit("Max address space"));
        registry.Gauge("process_start_time_seconds", "When the process started, in Unix seconds.",
            Read(process => new DateTimeOffset(process.StartTime).ToUnixTimeMilliseconds() / 1000.0));
        registry.Gauge("process_open_fds", "Open files.", OpenFiles);
        registry.Gauge("process_max_fds", "Maximum number of open files.", FileLimit);
        registry.Counter("process_network_receive_bytes_total", "Bytes that the host, or the container, received by IP.", () =>
            NetworkBytes("InOctets"));
        registry.Counter("process_network_transmit_bytes_total", "Bytes that the host, or the container, sent by IP.", () =>
            NetworkBytes("OutOctets"));
        registry.Gauge("os_fd_used", "Open files.", OpenFiles);
        registry.Gauge("os_fd_limit", "Maximum number of open files.", FileLimit);
    }

    /// <summary>Returns how many files the process may have open; -1 if there is no limit, or no /proc to read it from.</summary>
    public static double FileLimit() => Limit("Max open files");

    public static double OpenFiles()
    {
        if (OperatingSystem.IsWindows())
        {
            return Read(process => process.HandleCount)();
        }

        try
        {
            return OperatingSystem.IsLinux() ? LinuxDescriptorCount.Read() : Directory.GetFileSystemEntries("/dev/fd").Length;
        }
        catch (DirectoryNotFoundException)
        {
            return 0;
        }
    }

    /// <summary>
    /// Reads a number from the section IpExt of /proc/self/net/netstat, which has the names on one line and the values on the
    /// next. Returns 0 if the file or the name is missing.
    /// </summary>
    private static double NetworkBytes(string name)
    {
        const string Path = "/proc/self/net/netstat";
        string[][] lines = !File.Exists(Path) ? []
            : [.. File.ReadLines(Path).Where(line => line.StartsWith("IpExt:", StringComparison.Ordinal))
            .Select(line => line.Split(' '))];
        int place = lines.Length == 2 ? Array.IndexOf(lines[0], name) : -1;
        return place > 0 && double.TryParse(lines[1][place], CultureInfo.InvariantCulture, out double value) ? value : 0;
    }

    private static Func<double> Read(Func<Process, double> what) => () =>
    {
        using Process process = Process.GetCurrentProcess();
        return what(process);
    };

    /// <summary>
    /// Returns a soft limit of the process, by its name in /proc/self/limits; -1 if it is unlimited or unknown.
    /// </summary>
    private static double Limit(string name)
    {
        if (!File.Exists("/proc/self/limits"))
        {
            return Unlimited;
        }

        string? line = File.ReadLines("/proc/self/limits")
            .FirstOrDefault(line => line.StartsWith(name, StringComparison.Ordinal));
        return double.TryParse(line?[name.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)[0],
            CultureInfo.InvariantCulture, out double limit)
            ? limit
            : Unlimited;
    }
}
