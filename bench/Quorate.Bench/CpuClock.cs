using System.Runtime.InteropServices;

namespace Quorate.Bench;

/// <summary>User and system time on 64-bit Linux, without the steps of 10 ms in which /proc counts it.</summary>
internal static partial class CpuClock
{
    /// <summary>Includes threads that have ended. Throws an <see cref="IOException"/> if the process has.</summary>
    public static TimeSpan Of(int process)
    {
        Span<long> time = stackalloc long[2];
        return clock_getcpuclockid(process, out int clock) == 0 && clock_gettime(clock, time) == 0
            ? TimeSpan.FromSeconds(time[0], microseconds: time[1] / 1000)
            : throw new IOException($"process {process} has ended");
    }

    public static TimeSpan OfEndedChildren()
    {
        const int Children = -1;
        Span<long> usage = stackalloc long[18];
        _ = getrusage(Children, usage);
        return TimeSpan.FromSeconds(usage[0] + usage[2], microseconds: usage[1] + usage[3]);
    }

    [LibraryImport("libc")]
    private static partial int clock_getcpuclockid(int process, out int clock);

    [LibraryImport("libc")]
    private static partial int clock_gettime(int clock, Span<long> time);

    [LibraryImport("libc")]
    private static partial int getrusage(int who, Span<long> usage);
}
