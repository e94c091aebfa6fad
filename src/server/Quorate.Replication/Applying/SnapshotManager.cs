using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Queues;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Applying;

/// <summary>
/// Decides when this member saves its next snapshot, and installs the snapshots that the leader sends. It belongs to the
/// applier's thread.
/// </summary>
/// <remarks>
/// A restart begins at the newest snapshot that the write-ahead log records, so a database with at least that index must exist
/// whenever the record does. For its own snapshot, a member first commits the database, then saves the snapshot file, and only
/// then has the record written. For a received snapshot, the leader's database is first stored under a name of its own, then the
/// record is written, and only then does that file replace the member's database. If a crash comes between the last two steps,
/// the next start completes the replacement. In any other order, a crash could leave a gap between the database and the first
/// entry of the log.
/// </remarks>
internal sealed class SnapshotManager(MemberContext local, ReplicatedState stores, BootstrapResult start,
    CommitBatchPolicy batches,
    V2KeysGuard v2)
{
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private readonly SnapshotFiles _files = start.Snapshots;
    private readonly WriteAheadLog _wal = start.Wal;
    private ulong _snapshotIndex = start.SnapshotIndex;
    private long _bytesSinceSnapshot = start.AppliedBytes;
    private bool _mustSnapshot;

    /// <summary>
    /// Makes the next call of <see cref="SaveIfDue"/> save a snapshot, however few entries were applied since the last one.
    /// </summary>
    public void Force() => _mustSnapshot = true;

    /// <summary>
    /// Begins to save a snapshot if enough entries or bytes were applied since the last one, if that lets a log file be deleted
    /// on a nearly full disk, or after <see cref="Force"/>. The applier calls it after each batch of entries.
    /// </summary>
    /// <param name="bytes">The total payload of the entries in that batch, in bytes.</param>
    public void SaveIfDue(ulong applied, long bytes)
    {
        _bytesSinceSnapshot += bytes;
        bool isDue = applied > _snapshotIndex + _options.SnapshotCount
            || _bytesSinceSnapshot >= _options.SnapshotBytes
            || (local.Disk.IsLow && _wal.SecondSegmentIndex is var second && applied > second && _snapshotIndex <= second)
            || (_mustSnapshot && applied > _snapshotIndex);
        if (!isDue)
        {
            return;
        }

        _log.Info("triggering snapshot", _log.Local, ("local-member-applied-index", applied),
            ("local-member-snapshot-index", _snapshotIndex),
            ("local-member-snapshot-count", _options.SnapshotCount), ("snapshot-forced", _mustSnapshot));
        _snapshotIndex = applied;
        _bytesSinceSnapshot = 0;
        _mustSnapshot = false;
        batches.Capture(Save);
    }

    /// <summary>
    /// Replaces the member's database by the leader's (spec 05 §7.1). Readers see the old state until the new one is complete.
    /// </summary>
    public void BeginInstall(Snapshot snapshot, ulong applied)
    {
        SnapshotMetadata metadata = snapshot.Metadata;
        _options.Metrics.SnapshotsApplying.Set(1);
        LogInstall("applying snapshot", metadata, applied);
        v2.Check(snapshot);
        string path = _files.DatabasePathOf(metadata.Index);
        if (!_options.Files.FileExists(path))
        {
            throw new MemberFailedException(
                "failed to open snapshot backend: failed to find database snapshot file (snap: snapshot file doesn't exist)");
        }

        stores.Restore(snapshot, path);
        _snapshotIndex = metadata.Index;
        _bytesSinceSnapshot = 0;
    }

    /// <summary>Deletes the databases of older snapshots. Call it after waiting reads were released, as it may be slow.</summary>
    public void EndInstall(SnapshotMetadata metadata)
    {
        _files.RemoveDatabasesBefore(metadata.Index);
        _options.Metrics.SnapshotsApplying.Set(0);
        LogInstall("applied snapshot", metadata, metadata.Index);
    }

    private void Save(CapturedState captured)
    {
        Snapshot snapshot = captured.ToSnapshot();
        long began = _time.GetTimestamp();
        _options.Metrics.SnapshotEncoding.Observe(_files.Save(snapshot));
        _options.Metrics.SnapshotSync.Observe(_time.GetElapsedTime(began));
        _options.Metrics.SnapshotSave.Observe(_time.GetElapsedTime(began));
        local.Inbox.Post(new LoopEvent(LoopEventKind.SnapshotSaved, 0, snapshot.Metadata));
        _log.Info("saved snapshot to disk", ("snapshot-index", snapshot.Metadata.Index));
    }

    private void LogInstall(string message, SnapshotMetadata metadata, ulong applied) =>
        _log.Info(message, ("current-snapshot-index", _snapshotIndex), ("current-applied-index", applied),
            ("incoming-leader-snapshot-index", metadata.Index), ("incoming-leader-snapshot-term", metadata.Term));
}
