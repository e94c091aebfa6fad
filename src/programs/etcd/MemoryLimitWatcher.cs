using Quorate.Diagnostics.Supervision;

namespace Quorate.Etcd;

/// <summary>
/// Tells the runtime when the memory limit of the container changes. By itself the runtime reads the limit only once.
/// </summary>
internal static class MemoryLimitWatcher
{
    private const string Root = "/sys/fs/cgroup";

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Checks the memory limit at intervals, and reports changes to the runtime. Without a cgroup, it returns at once.
    /// </summary>
    public static async Task FollowAsync()
    {
        for (string known = ReadLimits(); known.Length > 0;)
        {
            await Task.Delay(TimeProvider.System.Coalesce(s_interval)).ConfigureAwait(false);
            if (ReadLimits() is { Length: > 0 } limits && limits != known && TryRefresh())
            {
                known = limits;
            }
        }
    }

    private static bool TryRefresh()
    {
        try
        {
            GC.RefreshMemoryLimit();
            return true;
        }
        catch (InvalidOperationException)
        {
            // The heap is still larger than the new limit allows. The caller tries again at its next check.
            return false;
        }
    }

    /// <summary>Returns a text that changes with the limit, for cgroup v1 and v2; empty if there is no cgroup.</summary>
    private static string ReadLimits()
    {
        try
        {
            // In a container, the process's own group is often mounted as the root. So the empty path is tried too, besides the
            // groups that /proc/self/cgroup names.
            return string.Concat(File.ReadAllLines("/proc/self/cgroup").Select(line => line.Split(':', 3)[^1])
                .Append("").Distinct()
                .SelectMany(group => (string[])[$"{Root}{group}/memory.max", $"{Root}/memory{group}/memory.limit_in_bytes"])
                .Where(File.Exists).Select(File.ReadAllText));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }
}
