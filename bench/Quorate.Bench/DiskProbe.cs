using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Bench;

/// <summary>
/// Writes and syncs a few bytes fifty times a second. No write of a server on the same disk can be faster, so this shows how much
/// of its latency is the disk's. As with the load, a sync that is late counts from the time at which it was due.
/// </summary>
public sealed partial class DiskProbe : IDisposable
{
    private const double IntervalMilliseconds = 20;

    private readonly List<double> _latencies = [];
    private readonly Task _probing;
    private volatile bool _isOver;

    public DiskProbe(string path) => _probing = Task.Factory.StartNew(() => Run(path), TaskCreationOptions.LongRunning);

    /// <summary>The median time in milliseconds to append a put's bytes to a log and sync them. Deletes the file.</summary>
    public static double MedianAppend(string path, TimeSpan duration)
    {
        const int Reserved = 64_000_000;
        using SafeFileHandle file = File.OpenHandle(path, FileMode.Create, FileAccess.Write, options: FileOptions.DeleteOnClose);
        RandomAccess.SetLength(file, Reserved);
        byte[] record = new byte[350];
        List<double> times = [];
        for (var watch = Stopwatch.StartNew(); watch.Elapsed < duration;)
        {
            long start = Stopwatch.GetTimestamp();
            RandomAccess.Write(file, record, (long)times.Count * record.Length % Reserved);
            times.Add(fdatasync(file) == 0 ? Stopwatch.GetElapsedTime(start).TotalMilliseconds
                : throw new IOException($"fdatasync {path} has failed"));
        }

        return times.Order().ElementAt(times.Count / 2);
    }

    /// <summary>Stops, and returns the 99th percentile in milliseconds.</summary>
    public double End()
    {
        Dispose();
        return _latencies.Order().ElementAtOrDefault((int)((_latencies.Count - 1) * 0.99));
    }

    public void Dispose()
    {
        _isOver = true;
        _probing.Wait();
    }

    [LibraryImport("libc")]
    private static partial int fdatasync(SafeFileHandle file);

    private void Run(string path)
    {
        using SafeFileHandle file = File.OpenHandle(path, FileMode.Create, FileAccess.Write);
        for (; !_isOver; Thread.Sleep(TimeSpan.FromMilliseconds(IntervalMilliseconds)))
        {
            long start = Stopwatch.GetTimestamp();
            RandomAccess.Write(file, "probe"u8, 0);
            RandomAccess.FlushToDisk(file);
            for (double took = Stopwatch.GetElapsedTime(start).TotalMilliseconds; took > 0; took -= IntervalMilliseconds)
            {
                _latencies.Add(took);
            }
        }
    }
}
