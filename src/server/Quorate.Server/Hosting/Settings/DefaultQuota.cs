namespace Quorate.Server.Hosting.Settings;

/// <summary>Chooses the quota for a member that has no --quota-backend-bytes.</summary>
internal static class DefaultQuota
{
    /// <summary>The smallest quota that is chosen, in bytes. It is etcd's default.</summary>
    private const long Least = 2L << 30;

    /// <summary>
    /// The largest quota that etcd recommends, in bytes. Up to this size, an ordinary host has enough memory for the key index
    /// even if all keys are tiny, and the cluster can still be moved back to etcd.
    /// </summary>
    private const long Most = 8L << 30;

    /// <summary>
    /// Returns the quota for a file system of this size in bytes: a quarter of it, but at least 2 GiB and at most 8 GiB. The rest
    /// is for the write-ahead log and a received snapshot.
    /// </summary>
    public static long ForDisk(long size) => Math.Clamp(size / 4, Least, Most);

    /// <summary>The quota in bytes for a data directory, which need not exist yet.</summary>
    public static long For(string directory)
    {
        try
        {
            var existing = new DirectoryInfo(directory);
            while (existing is { Exists: false, Parent: { } parent })
            {
                existing = parent;
            }

            return ForDisk(new DriveInfo(existing.FullName).TotalSize);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The directory cannot be inspected. If it is unusable, a later step of the start reports that properly.
            return Least;
        }
    }
}
