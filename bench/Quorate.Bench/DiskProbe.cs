using System.Diagnostics;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Bench;

/// <summary>
/// Writes and syncs a few bytes fifty times a second. No write of a server on the same disk can be faster, so this shows how much
/// of its latency is the disk's. As with the load, a sync that is late counts from the time at which it was due.
/// </summary>
public sealed class DiskProbe : IDisposable
{
    private const double IntervalMilliseconds = 20;

    private readonly List<double> _latencies = [];
    private readonly Task _probing;
    private volatile bool _isOver;

    public DiskProbe(string path) => _probing = Task.Factory.StartNew(() => Run(path), TaskCreationOptions.LongRunning);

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
