using System.Diagnostics;

namespace Quorate.Bench;

/// <summary>Counts what all processes write to the block device of a path, from the moment of its creation.</summary>
internal sealed class DiskCounter
{
    // Fields of the device's statistics (Linux, Documentation/block/stat). The requests include cache flushes.
    private const int WriteRequests = 4;
    private const int WrittenSectors = 6;

    private readonly string _file;
    private readonly long[]? _before;

    public DiskCounter(string path)
    {
        var start = new ProcessStartInfo("stat", ["--printf=%Hd:%Ld", path]) { RedirectStandardOutput = true };
        using Process stat = Process.Start(start)!;
        _file = $"/sys/dev/block/{stat.StandardOutput.ReadToEnd()}/stat";
        _before = File.Exists(_file) ? Read() : null;
    }

    /// <summary>Returns no figures for a file system without a device of its own.</summary>
    public Figure[] Per(double calls)
    {
        if (_before is null)
        {
            return [];
        }

        double[] each = [.. Read().Zip(_before, (now, before) => (now - before) / calls)];
        return [new("disk requests/call", each[WriteRequests]), new("disk kB/call", each[WrittenSectors] * 0.512)];
    }

    private long[] Read() => [.. File.ReadAllText(_file).Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(long.Parse)];
}
