using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Storage;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Starting;

/// <summary>
/// Starts a member (spec 04 §8, 05 §7). If there is a log, the member continues from it; otherwise it forms a new cluster or
/// joins an existing one. Throws a <see cref="BootstrapException"/> if that is impossible.
/// </summary>
internal sealed class Bootstrap(MemberOptions options, IPeerTransport transport, MemberLogger log)
{
    private readonly IFileSystem _files = options.Files;
    private readonly LineageFile _lineage = options.Record.Lineage;
    private readonly DatabaseOpener _database = new(options, log);
    private readonly FirstStartChecks _checks = new(options, transport, log);
    private readonly ForceFlagGuard _forceFlag = new(options);

    private string Remedy => StartErrors.RemedyForLostData(options);

    public async Task<BootstrapResult> RunAsync(CancellationToken cancellation)
    {
        _files.CreateDurableDirectory(options.SnapshotDirectory);
        _files.CreateDurableDirectory(DurableDirectories.ParentOf(options.LogDirectory));
        bool isRestart = WriteAheadLog.Exists(_files, options.LogDirectory);
        SyncDirectories(isRestart);
        var snapshots = new SnapshotFiles(_files, options.SnapshotDirectory);
        snapshots.RemoveLeftovers();
        if (isRestart)
        {
            new Fences(options, log).CheckRestart();
            BootstrapResult restarted = await RestartAsync(snapshots, cancellation).ConfigureAwait(false);
            return await new FirstStartResumer(options, log, _checks).FinishAsync(restarted, cancellation).ConfigureAwait(false);
        }

        if (options.Enrolled is { } enrolled)
        {
            _checks.WarnOfLowerQuota([enrolled]);
            ClusterMember own = enrolled.Members.First(member => member.IsAtAnyOf(options.PeerUrls));
            return Create(snapshots, enrolled, own).Joining(enrolled);
        }

        // All members of a new cluster write the same first entries, without communicating. A member that joins a running cluster
        // only stores its ids, and the leader sends the log or a snapshot.
        RemoteCluster cluster = await _checks.ChooseClusterAsync(cancellation).ConfigureAwait(false);
        BootstrapResult created = Create(snapshots, cluster, cluster.Members.Single(member => member.Name == options.Name));
        return options.JoinsExisting ? created.Joining(cluster) : created.Forming(cluster.Members);
    }

    /// <summary>
    /// For a data directory without a log: throws if it has a database with applied entries. The member has then lost its log,
    /// and must not join as an empty one.
    /// </summary>
    public void CheckEmpty()
    {
        if (_files.FileExists(options.DatabasePath))
        {
            _database.OpenFirst().Dispose();
        }
    }

    /// <summary>
    /// Syncs the directories, because an earlier process may have crashed after renaming a file and before syncing its directory.
    /// Before the first start has created a log, the directories themselves may also be new.
    /// </summary>
    private void SyncDirectories(bool isRestart)
    {
        _files.SyncDirectory(options.SnapshotDirectory);
        if (!isRestart)
        {
            foreach (string directory in (string[])[options.SnapshotDirectory, Path.GetDirectoryName(options.SnapshotDirectory)!,
                options.DataDirectory])
            {
                _files.SyncName(directory);
            }
        }
    }

    /// <summary>
    /// Creates the files of a new member. The lineage is stored before the log is created, because a directory with a log counts
    /// as an existing member, and a crash in between must not leave one without its lineage.
    /// </summary>
    private BootstrapResult Create(SnapshotFiles snapshots, RemoteCluster cluster, ClusterMember own)
    {
        Backend backend = _database.OpenFirst();
        _forceFlag.BeginStart(isRestart: false);
        _lineage.Write(cluster.Lineage);
        WriteAheadLog wal = WriteAheadLog.Create(_files, options.LogDirectory,
            new Metadata { NodeID = own.Id, ClusterID = cluster.ClusterId }.ToByteArray(), options.UnsafeNoSync);
        log.LocalId = own.HexId;
        log.ClusterId = cluster.ClusterId.ToString("x");
        log.Info("starting local member", log.Local, log.Cluster);
        return new BootstrapResult
        {
            Id = own.Id,
            Backend = backend,
            Cluster = new ClusterStore(cluster.ClusterId, backend, options.MaxLearners),
            Wal = wal,
            Snapshots = snapshots,
            Lineage = new LocalLineage(_lineage),
            HardState = default,
            Entries = new RaftLog(0, 0, []),
            Configuration = ConfState.Empty,
        };
    }

    /// <summary>
    /// Restarts the member from its log. If its database is damaged or missing, this first fetches a copy from another member.
    /// </summary>
    private async Task<BootstrapResult> RestartAsync(SnapshotFiles snapshots, CancellationToken cancellation)
    {
        try
        {
            return Restart(snapshots);
        }
        catch (DatabaseLostException lost)
        {
            log.Warn("the database is lost; asking the other members for theirs", ("path", options.DatabasePath),
                ("error", lost.Message));
            try
            {
                var healing = new DatabaseRepair(options, transport, log, _lineage);
                if (await healing.HealAsync(snapshots, cancellation).ConfigureAwait(false))
                {
                    return RestartRepaired(snapshots);
                }
            }
            catch (Exception error) when (error is StorageException or FormatException or DatabaseLostException)
            {
                throw new BootstrapException($"{lost.Message}; {error.Message}; {Remedy}", error);
            }

            throw new BootstrapException($"{lost.Message}; no other member sent its database; {Remedy}", lost);
        }
    }

    /// <summary>
    /// Restarts without --force-new-cluster. Another member has just sent its database, so the cluster may be serving, and a
    /// recovery would drop the writes that it has acknowledged since.
    /// </summary>
    private BootstrapResult RestartRepaired(SnapshotFiles snapshots)
    {
        MemberOptions ordinary = options.WithoutForcing();
        if (options.ForceNewCluster)
        {
            log.Warn("ignoring --force-new-cluster, because another member runs and has sent its database",
                ("remedy", "remove the flag. If the cluster has lost its quorum for good, see `etcdutl recover --help`"));
            _forceFlag.Spend();
            new Fences(ordinary, log).CheckRestart();
        }

        return new Bootstrap(ordinary, transport, log).Restart(snapshots) with { IsRepaired = true };
    }

    private BootstrapResult Restart(SnapshotFiles snapshots)
    {
        Backend backend = _database.Open();
        WriteAheadLog? wal = null;
        try
        {
            WalSnapshot start = WriteAheadLog.Snapshots(_files, options.LogDirectory).MaxBy(snapshot => snapshot.Index);
            var trimmer =
                new AppliedEntryTrimmer(backend.ConsistentIndex, Math.Min(options.SnapshotBytes, options.MaxEntryBytes));

            // Open the log first: that makes its last records durable, and the database must not be ahead of the log.
            (wal, WalContents contents) =
                WriteAheadLog.OpenWith(_files, options.LogDirectory, start, trimmer.Trim, options.UnsafeNoSync);
            InstallReceivedDatabase(snapshots, backend, start.Index);
            return Restart(snapshots, backend, wal, start, contents, trimmer);
        }
        catch (Exception error)
        {
            wal?.Dispose();
            backend.Dispose();
            throw error is WalException or FormatException ? new BootstrapException($"{error.Message}; {Remedy}", error) : error;
        }
    }

    private BootstrapResult Restart(SnapshotFiles snapshots, Backend backend, WriteAheadLog wal, WalSnapshot start,
        WalContents contents, AppliedEntryTrimmer trimmer)
    {
        Metadata metadata = Metadata.Parser.ParseFrom(contents.Metadata);
        log.LocalId = metadata.NodeID.ToString("x");
        log.ClusterId = metadata.ClusterID.ToString("x");
        var cluster = new ClusterStore(metadata.ClusterID, backend, options.MaxLearners);
        Snapshot? snapshot = start.Index > 0 ? snapshots.LoadNewest([start]) : null;
        CheckV2Keys(snapshot, contents.Entries);
        if (start.Index == 0 || snapshot is not null)
        {
            MembershipReplay.Restore(cluster, backend, snapshot, contents.Entries);
        }
        else if (!options.ForceNewCluster && !MembershipReplay.IsKnownWithoutDocument(cluster.View, start,
            contents.Entries.Where(entry => entry.Index <= backend.ConsistentIndex)))
        {
            throw new BootstrapException($"the snapshot file {snapshots.PathOf(start.Term, start.Index)} is missing, damaged or "
                + $"unreadable, and the database may list other members than it does; if it cannot be put back, {Remedy}");
        }

        CheckVersions(backend, cluster.View);
        List<Entry> entries = contents.Entries;
        HardState state = contents.HardState;
        ulong last = entries.Count > 0 ? entries[^1].Index : start.Index;
        if (backend.ConsistentIndex > last)
        {
            // The database is ahead of the log. Entries are applied only after they are durable in the log, so the log has lost
            // entries that this member has acknowledged.
            throw new BootstrapException(
                $"the log {options.LogDirectory} ends at index {last}, but the database {options.DatabasePath} has the "
                + $"effects of entries up to {backend.ConsistentIndex}: the end of the log is lost; {Remedy}");
        }

        if (start.Term == 1 && entries.Count == 0 && _lineage.Read() is null)
        {
            // Only a restore makes a snapshot of term 1 without entries after it. Quorate's restore also stores a lineage, which
            // tells the restored cluster from its original. There is none here, so another tool, such as etcd's, has restored
            // this directory.
            _lineage.Write(Lineage.RestoredElsewhere);
        }

        _forceFlag.BeginStart(isRestart: true);
        bool forces = options is { ForceNewCluster: true, DefersForcing: false };
        if (options.ForceNewCluster)
        {
            var recovery = new ForcedRecovery(metadata.NodeID, cluster.View,
                entries.Where(entry => entry.Index > backend.ConsistentIndex), state,
                (last, entries.Count > 0 ? entries[^1].Term : start.Term));
            _forceFlag.Check(recovery);
            if (forces)
            {
                (state, Entry[] appended) = Force(recovery, wal);
                _forceFlag.Spend();
                entries.AddRange(appended);
                last = state.Commit;
            }
        }

        // Everything in the database was committed, even if the last hard state has a lower commit index.
        ulong commit = Math.Max(state.Commit, Math.Min(backend.ConsistentIndex, last));
        ulong applied = Math.Max(start.Index, Math.Min(backend.ConsistentIndex, commit));
        log.Info(forces ? "forcing restart member"
            : "restarting local member", log.Cluster, log.Local, ("commit-index", commit));
        foreach (ClusterMember member in cluster.View.Sorted)
        {
            log.Info("recovered/added member from store", log.Cluster, log.Local, ("recovered-remote-peer-id", member.HexId),
                ("recovered-remote-peer-urls", member.PeerUrls), ("recovered-remote-peer-is-learner", member.IsLearner));
        }

        return new BootstrapResult
        {
            Id = metadata.NodeID,
            Backend = backend,
            Cluster = cluster,
            Wal = wal,
            Snapshots = snapshots,
            Lineage = new LocalLineage(_lineage),
            HardState = state.IsEmpty && commit == 0 ? state : state with { Commit = commit },
            Entries = trimmer.CreateLog(start, entries),
            Configuration = ConfigurationAt(applied, backend.ConsistentIndex, start, cluster.View),
            Applied = applied,
            AppliedTerm = applied > start.Index ? entries[(int)(applied - start.Index - 1)].Term : start.Term,
            SnapshotIndex = start.Index,
            AppliedBytes = trimmer.AppliedBytes,
            IsRestart = true,
        };
    }

    /// <summary>Returns the configuration at the database's index; it is empty before anything was applied.</summary>
    private static ConfState ConfigurationAt(ulong applied, ulong consistentIndex, WalSnapshot start, ClusterView view)
    {
        if (applied == 0 && consistentIndex == 0)
        {
            return ConfState.Empty;
        }

        return view.Members.Count > 0 ? view.ToConfState() : start.ConfState ?? ConfState.Empty;
    }

    /// <summary>
    /// Completes the installation of a received snapshot if a crash came after its record in the log and before the exchange of
    /// the database (spec 05 §7).
    /// </summary>
    private void InstallReceivedDatabase(SnapshotFiles snapshots, Backend backend, ulong index)
    {
        if (index <= backend.ConsistentIndex)
        {
            return;
        }

        string received = snapshots.DatabasePathOf(index);
        if (!_files.FileExists(received))
        {
            log.Warn("failed to find [SNAPSHOT-INDEX].snap.db", ("snapshot-index", index), ("snapshot-file-path", received));
            throw new DatabaseLostException("failed to recover v3 backend from snapshot: "
                + "failed to find database snapshot file (snap: snapshot file doesn't exist)");
        }

        backend.Replace(received);
        if (backend.ConsistentIndex < index && backend.ConsistentIndex != 0)
        {
            throw new BootstrapException(
                $"database file ({options.DatabasePath} index {backend.ConsistentIndex}) "
                + $"does not match with snapshot (index {index})");
        }
    }

    private void CheckV2Keys(Snapshot? snapshot, List<Entry> entries)
    {
        if (!options.DropsV2Keys && !options.Record.V2Loss.Exists && V2DataDetector.AreIn(snapshot, entries))
        {
            throw new BootstrapException(V2DataDetector.Refusal($"the data directory {options.DataDirectory}"));
        }
    }

    private void CheckVersions(Backend backend, ClusterView view)
    {
        string stored = System.Text.Encoding.ASCII.GetString(backend.ReadMeta(Storage.Schema.MetaKeys.StorageVersion));
        if (EtcdVersion.ParseMinor(stored) is { } storage)
        {
            if (storage.Major != options.CompatVersion.Major)
            {
                log.Error("Failed to validate schema", ("error", "changing major storage version is not supported"));
                throw new BootstrapException("changing major storage version is not supported");
            }

            if (storage > options.CompatVersion && options.CompatVersion.Minor >= 6)
            {
                log.Error("Failed to validate schema", ("error", $"version \"{stored}\" is not supported"));
                throw new BootstrapException($"version \"{stored}\" is not supported");
            }
        }

        if (view.Version is { } version && version > options.CompatVersion)
        {
            log.Error("this member is older than its cluster", ("cluster-version", version.ToString(2)),
                ("local-server-version", options.CompatVersion.ToString(2)), ("remedy", EtcdVersion.RemedyFor(version)));
            throw new BootstrapException("invalid downgrade; server version is lower than determined cluster version");
        }
    }

    private (HardState State, Entry[] Entries) Force(ForcedRecovery recovery, WriteAheadLog wal)
    {
        if (recovery.IsRemoved)
        {
            string separate = string.IsNullOrEmpty(options.WalDirectory) ? "" : $" --wal-dir={options.WalDirectory}";
            throw new BootstrapException("--force-new-cluster cannot continue a log that removes this member. To make a cluster "
                + $"of its data in a new directory, run `etcdutl recover {options.DataDirectory}{separate}`");
        }

        return recovery.Write(wal, _lineage, options.Random, recovery.IsListed ? null : options.PeerUrls);
    }
}
