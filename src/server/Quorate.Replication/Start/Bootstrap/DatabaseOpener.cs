using Quorate.Mvcc.Backing;
using Quorate.Replication.Context;
using Quorate.Storage;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>Opens the database of a member at its start.</summary>
/// <param name="cancellation">Ends the wait for a database that somebody else has locked.</param>
internal sealed class DatabaseOpener(MemberOptions options, MemberLogger log, CancellationToken cancellation)
{
    private bool _hasWarned;
    private bool _loggedWait;

    public Backend Open()
    {
        long begin = options.Time.GetTimestamp();
        try
        {
            // With --unsafe-no-fsync, use no stored key index, because a power failure could leave a database that does not match
            // it.
            Backend backend = Backend.Open(options.Files, options.DatabasePath,
                BoltOptionsOf(options) with { WaitForLock = () => WaitForLockHolder(begin) },
                options.UnsafeNoSync ? null : options.StoredIndexPath);
            if (options.BootstrapDefragThresholdBytes > 0)
            {
                // The amount of free space in the database is known only when all its pages have been checked, so finish that
                // check now.
                while (backend.HasUncheckedPages)
                {
                    backend.CheckPages(Backend.PagesInStep);
                }

                if (backend.Size - backend.SizeInUse >= options.BootstrapDefragThresholdBytes)
                {
                    backend.Defragment();
                }
                else
                {
                    log.Info("Skipping defragmentation", ("current-db-size-bytes", backend.Size),
                        ("current-db-size-in-use-bytes", backend.SizeInUse));
                }
            }

            log.Info("opened backend db", ("path", options.DatabasePath), ("took", options.Time.GetElapsedTime(begin)));
            if (backend.HasUncheckedPages)
            {
                log.Info("loaded the stored key index; checking the pages of the database in the background",
                    ("path", options.StoredIndexPath));
            }

            return backend;
        }
        catch (StorageException error)
        {
            throw new DatabaseLostException($"failed to open database: {error.Message}", error);
        }
    }

    /// <summary>
    /// Opens the database of a member that has no log yet. If the database already contains the effects of entries, the log was
    /// lost. The member must not start then: it would skip the first entries of the new log as already applied.
    /// </summary>
    public Backend OpenFirst()
    {
        Backend backend = Open();
        if (backend.ConsistentIndex is var index and > 0)
        {
            backend.Dispose();
            throw new BootstrapException(
                $"there is no log in {options.LogDirectory}, but the database {options.DatabasePath} has the effects "
                + $"of entries up to {index}: the log is lost; {StartErrors.RemedyForLostData(options)}");
        }

        return backend;
    }

    /// <summary>For a data directory without a log: throws if <see cref="OpenFirst"/> would, but creates no database.</summary>
    public void CheckEmpty()
    {
        if (options.Files.FileExists(options.DatabasePath))
        {
            OpenFirst().Dispose();
        }
    }

    public static BoltOptions BoltOptionsOf(MemberOptions options) => new()
    {
        InitialMapSize = options.InitialMapSize,
        UnsafeNoSync = options.UnsafeNoSync,
        ChecksAllInvariants = options.ChecksAllInvariants,
    };

    /// <summary>
    /// Pauses between two attempts to lock a database that another process has open. The attempts have no time limit, so this
    /// warns at once, and adds etcd's own line after ten seconds (spec 06 §7.3).
    /// </summary>
    private void WaitForLockHolder(long begin)
    {
        cancellation.ThrowIfCancellationRequested();
        if (!_hasWarned)
        {
            _hasWarned = true;
            log.Warn("waiting for the database, which another member or tool has locked", ("path", options.DatabasePath),
                ("remedy", "stop the other one, or give each member its own data directory"));
        }

        if (!_loggedWait && options.Time.GetElapsedTime(begin) >= TimeSpan.FromSeconds(10))
        {
            _loggedWait = true;
            log.Info("db file is flocked by another process, or taking too long", ("path", options.DatabasePath),
                ("took", options.Time.GetElapsedTime(begin)));
        }

        Thread.Sleep(100);
    }
}
