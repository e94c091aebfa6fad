using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;

namespace Quorate.Backup.Restore;

/// <summary>
/// The directories into which a member is restored. The files are written in a staging directory, which is renamed to its final
/// name only when it is complete. After a failure everything is removed, because a server would take an incomplete directory for
/// an empty cluster.
/// </summary>
internal sealed class RestoreDirectories : IDisposable
{
    private static readonly LocalFileSystem s_files = LocalFileSystem.Instance;

    private readonly TargetDirectory _data;
    private readonly TargetDirectory? _separateWal;
    private readonly string _walName = "wal";
    private readonly List<string> _placedSegments = [];
    private bool _isComplete;

    private RestoreDirectories(string data, string wal)
    {
        _data = new TargetDirectory(data, RestoredMember.UnfinishedDirectory);
        if (wal.Length > 0 && RealPath.IsWithin(wal, $"{data}/member"))
        {
            // The WAL directory lies below "member" in the data directory. So it is written in the same staging directory as the
            // other files, and moves into place with them.
            _walName = RealPath.Relative(wal, $"{data}/member");
        }
        else if (wal.Length > 0)
        {
            _separateWal = new TargetDirectory(wal, "wal.restoring");
        }
    }

    /// <summary>The directory in the staging area into which the database and the snapshot files are written.</summary>
    public string SnapshotDirectory => $"{_data.Staging}/snap";

    /// <summary>The directory in the staging area into which the write-ahead log is written.</summary>
    public string WalDirectory => $"{(_separateWal ?? _data).Staging}/{_walName}";

    /// <summary>
    /// Prepares the data directory and the WAL directory for a restore, and creates their staging directories. Throws a
    /// <see cref="BackupException"/> unless each is missing or empty.
    /// </summary>
    /// <param name="wal">The WAL directory; null or empty for the default, "member/wal" in the data directory.</param>
    public static RestoreDirectories Claim(string data, string? wal)
    {
        var target = new RestoreDirectories(data, wal ?? "");
        try
        {
            if (!target._data.TryClaim())
            {
                throw new BackupException($"data-dir \"{data}\" not empty or could not be read");
            }

            if (target._separateWal?.TryClaim() == false)
            {
                throw new BackupException($"wal-dir \"{wal}\" exists and is not empty");
            }

            target._data.Create();
            target._separateWal?.Create();
            return target;
        }
        catch
        {
            target.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Moves the finished files to their final place. If root has created them in another user's directory, they are given to
    /// that user.
    /// </summary>
    public void Complete()
    {
        if (_separateWal is not null)
        {
            PlaceLog(_separateWal);
        }

        _data.GiveToOwner();
        s_files.Move(_data.StagingEntry, $"{_data.Location}/member");
        try
        {
            s_files.SyncDirectory(_data.Location);
        }
        catch (IOException)
        {
            // Undo the move. The restore is reported as failed, so its result must not block the next attempt.
            s_files.Move($"{_data.Location}/member", _data.StagingEntry);
            throw;
        }

        _isComplete = true;
    }

    public void Dispose()
    {
        using (_data)
        using (_separateWal)
        {
            if (!_isComplete)
            {
                _placedSegments.ForEach(File.Delete);
                _separateWal?.CleanUp();
                _data.CleanUp();
            }
        }
    }

    private void PlaceLog(TargetDirectory wal)
    {
        foreach (string segment in Directory.GetFiles(WalDirectory))
        {
            _placedSegments.Add($"{wal.Location}/{Path.GetFileName(segment)}");
            File.Move(segment, _placedSegments[^1], overwrite: true);
        }

        wal.CleanUp();
        s_files.SyncDirectory(wal.Location);
        wal.GiveToOwner();
    }
}
