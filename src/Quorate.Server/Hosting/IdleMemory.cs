using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Quorate.Server.Hosting;

/// <summary>
/// Gives back the memory that only the start or a burst of requests needed: garbage, which nothing else collects in an idle
/// process, and the pages of the program's files that ran once.
/// </summary>
internal static partial class IdleMemory
{
    /// <summary>In bytes. Beyond it, the collection would delay requests, and the gain would not matter.</summary>
    private const long MostManaged = 64 << 20;

    private const int DontNeed = 4;

    /// <summary>In bytes: the allocations per interval of an idle member, and the growth that is worth a collection.</summary>
    private const long IdleAllocations = 2 << 20, Growth = 48 << 20;

    private static readonly TimeSpan s_delay = TimeSpan.FromSeconds(2), s_interval = TimeSpan.FromSeconds(10);
    private static int s_isRunning;

    /// <summary>Releases once after the start, then whenever the process has grown and is idle.</summary>
    public static async Task ReleaseAsync()
    {
        if (Interlocked.Exchange(ref s_isRunning, 1) != 0)
        {
            return;
        }

        await Task.Delay(s_delay).ConfigureAwait(false);
        if (TryCompact() && OperatingSystem.IsLinux() && !RuntimeFeature.IsDynamicCodeSupported)
        {
            ReleaseFilePages();
        }

        for (long settled = 0; ;)
        {
            long allocated = GC.GetTotalAllocatedBytes();
            await Task.Delay(s_interval).ConfigureAwait(false);
            if (GC.GetTotalAllocatedBytes() - allocated < IdleAllocations && Committed > settled + Growth)
            {
                // A collection in the background shows how much is alive without stopping anything.
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
                await Task.Delay(s_delay).ConfigureAwait(false);
                settled = TryCompact() ? GC.GetTotalMemory(forceFullCollection: false) : Committed;
            }
        }
    }

    private static long Committed => GC.GetGCMemoryInfo().TotalCommittedBytes;

    private static bool TryCompact()
    {
        bool isSmall = GC.GetTotalMemory(forceFullCollection: false) <= MostManaged;
        if (isSmall)
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }

        return isSmall;
    }

    /// <summary>
    /// Unmaps the clean pages of the executable and its libraries. They stay in the system's page cache, and come back at the
    /// next touch. A mapping with changed pages is left alone: its changes would be lost.
    /// </summary>
    private static void ReleaseFilePages()
    {
        const string Dirty = "Private_Dirty:";
        try
        {
            (nuint Address, nuint Length) mapping = default;
            foreach (string line in File.ReadLines("/proc/self/smaps"))
            {
                if (line[0] is (>= '0' and <= '9') or (>= 'a' and <= 'f'))
                {
                    mapping = Parse(line);
                }
                else if (mapping.Length > 0 && line.StartsWith(Dirty, StringComparison.Ordinal))
                {
                    if (line.AsSpan(Dirty.Length).Trim().SequenceEqual("0 kB"))
                    {
                        _ = madvise(mapping.Address, mapping.Length, DontNeed);
                    }

                    mapping = default;
                }
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Without access to /proc nothing is released.
        }
    }

    /// <summary>The range of a private, read-only mapping of a file; empty for any other.</summary>
    private static (nuint Address, nuint Length) Parse(string line)
    {
        string[] words = line.Split(' ', 6);
        string[] range = words[0].Split('-');
        if (words.Length < 6 || !words[5].TrimStart().StartsWith('/') || words[1] is not ("r-xp" or "r--p"))
        {
            return default;
        }

        nuint begin = nuint.Parse(range[0], System.Globalization.NumberStyles.AllowHexSpecifier, null);
        return (begin, nuint.Parse(range[1], System.Globalization.NumberStyles.AllowHexSpecifier, null) - begin);
    }

    [LibraryImport("libc")]
    private static partial int madvise(nuint address, nuint length, int advice);
}
