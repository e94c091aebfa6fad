using System.Diagnostics;
using System.Text;
using Quorate.Diagnostics.Logging;
using Quorate.Mvcc.Backing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Offline;

/// <summary>Changes the database in the data directory of a stopped member (spec 07 §12.4, §12.5).</summary>
/// <param name="timeout">How long to wait while another process uses the database; 0 for no limit.</param>
internal sealed class DatabaseEditor(string directory, TimeSpan timeout, EtcdLog log)
{
    private readonly string _path = $"{directory}/member/snap/db";

    /// <exception cref="BackupException">The database is missing or in use.</exception>
    public void Defragment()
    {
        if (!File.Exists(_path))
        {
            throw new BackupException($"Failed to defragment etcd data[{directory}] (stat {_path}: no such file or directory)");
        }

        using Backend backend = Open();
        log.Info("defragmenting", ("path", _path), ("current-db-size-bytes", backend.Size));
        backend.Defragment();
        log.Info("finished defragmenting directory", ("path", _path), ("current-db-size-bytes", backend.Size));
    }

    /// <summary>Changes the storage version, one minor version at a time.</summary>
    /// <param name="force">
    /// Whether to write the target version even if it or the current version is unsupported, or if the log prevents a downgrade.
    /// </param>
    /// <exception cref="BackupException">The database is missing or in use, or cannot have that version.</exception>
    public void Migrate(Version target, bool force)
    {
        if (!File.Exists(_path))
        {
            throw new BackupException($"stat {_path}: no such file or directory");
        }

        using Backend backend = Open();
        string stored = Encoding.ASCII.GetString(backend.ReadMeta(MetaKeys.StorageVersion));
        if (stored.Length == 0 && MetaKeys.Decode(backend.ReadMeta(MetaKeys.Term)) == 0)
        {
            throw new BackupException("missing term information");
        }

        Version current = stored.Length == 0 ? new Version(3, 5) : Version.Parse(stored[..stored.LastIndexOf('.')]);
        if (current == target)
        {
            log.Info("storage version up-to-date", ("storage-version", target));
            return;
        }

        if (FindObstacle(current, target) is { } obstacle)
        {
            if (!force)
            {
                throw new BackupException(obstacle);
            }

            log.Info("normal migrate failed, trying with force", ("error", obstacle));
            WriteVersion(backend, target);
            log.Info(IsStored(target) ? "forcefully set storage version" : "forcefully cleared storage version",
                ("storage-version", target));
            return;
        }

        while (current != target)
        {
            current = new Version(3, current.Minor + (current < target ? 1 : -1));
            WriteVersion(backend, current);
            log.Info("updated storage version", ("new-storage-version", $"{current}.0"));
        }
    }

    private string? FindObstacle(Version current, Version target)
    {
        Version higher = current > target ? current : target;
        if (higher > new Version(3, 7))
        {
            return $"cannot create migration plan: version \"{higher}.0\" is not supported";
        }

        return target < current ? WalDowngradeCheck.FindObstacle(directory, target) : null;
    }

    /// <summary>Whether a database of this etcd version records its storage version. Those before 3.6 do not.</summary>
    private static bool IsStored(Version version) => version >= new Version(3, 6);

    private static void WriteVersion(Backend backend, Version version)
    {
        if (IsStored(version))
        {
            backend.Put(Buckets.Meta, MetaKeys.StorageVersion, Encoding.ASCII.GetBytes($"{version}.0"));
        }
        else
        {
            backend.Delete(Buckets.Meta, MetaKeys.StorageVersion);
        }

        backend.Commit();
    }

    private Backend Open()
    {
        long start = Stopwatch.GetTimestamp();
        return Backend.Open(LocalFileSystem.Instance, _path, new BoltOptions
        {
            InitialMapSize = 1 << 30,
            KeepsUnsealed = true,
            WaitForLock = () =>
            {
                if (timeout > TimeSpan.Zero && Stopwatch.GetElapsedTime(start) >= timeout)
                {
                    throw new BackupException(
                        $"failed to open database: timeout: {_path} is in use by another process");
                }

                // The system sends no notification when another process releases its lock, so try again after a pause.
                Thread.Sleep(50);
            },
        });
    }
}
