using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// The files of a starting member (spec 04 §8, 05 §7). It opens or creates them, and decides nothing. Disposing it closes them,
/// unless a member has taken them over.
/// </summary>
/// <param name="cancellation">Ends the wait for a database that somebody else has locked.</param>
internal sealed class MemberDirectory(MemberOptions options, MemberLogger log, CancellationToken cancellation) : IDisposable
{
    private readonly IFileSystem _files = options.Files;
    private readonly LineageFile _lineage = options.Record.Lineage;
    private readonly DatabaseOpener _database = new(options, log, cancellation);
    private Backend? _backend;
    private WriteAheadLog? _wal;
    private AppliedEntryTrimmer? _trimmer;

    public MemberOptions Options => options;

    public SnapshotFiles Snapshots { get; } = new(options.Files, options.SnapshotDirectory);

    /// <summary>The log that <see cref="Open"/> has opened.</summary>
    public WriteAheadLog Log => _wal!;

    /// <summary>
    /// Creates and syncs the directories, because an earlier process may have crashed after renaming a file and before syncing
    /// its directory. Before the first start has created a log, the directories themselves may also be new.
    /// </summary>
    public void Prepare(bool hasLog)
    {
        _files.CreateDurableDirectory(options.SnapshotDirectory);
        _files.CreateDurableDirectory(DurableDirectories.ParentOf(options.LogDirectory));
        _files.SyncDirectory(options.SnapshotDirectory);
        if (!hasLog)
        {
            _files.SyncName(options.SnapshotDirectory);
            _files.SyncName(options.Record.Directory);
            _files.SyncName(options.DataDirectory);
        }

        Snapshots.RemoveLeftovers();
    }

    /// <summary>Locks and reads the database and the log, and completes the installation of a received snapshot.</summary>
    /// <exception cref="DatabaseLostException">The database is damaged or missing. Nothing is open then.</exception>
    public StoredState Open()
    {
        _backend = _database.Open();
        try
        {
            WalSnapshot start = WriteAheadLog.Snapshots(_files, options.LogDirectory).MaxBy(snapshot => snapshot.Index);
            _trimmer = new AppliedEntryTrimmer(_backend.ConsistentIndex, Math.Min(options.SnapshotBytes, options.MaxEntryBytes));

            // Open the log first: that makes its last records durable, and the database must not be ahead of the log.
            (_wal, WalContents contents) =
                WriteAheadLog.OpenWith(_files, options.LogDirectory, start, _trimmer.Trim, options.UnsafeNoSync);
            InstallReceivedDatabase(_backend, start.Index);
            Snapshot? snapshot = start.Index > 0 ? Snapshots.LoadNewest([start]) : null;
            bool isComplete = start.Index == 0 || snapshot is not null;
            var stored = new StoredState(options, _backend, start, contents, (snapshot, isComplete));
            Identify(stored.Id, stored.Applied.ClusterId);
            return stored;
        }
        catch (Exception error) when (error is WalException or FormatException)
        {
            throw new BootstrapException($"{error.Message}; {StartErrors.RemedyForLostData(options)}", error);
        }
        catch (DatabaseLostException)
        {
            Dispose();
            throw;
        }
    }

    /// <summary>
    /// Opens the database again without its stored key index, which checks all of its pages, and drops uncommitted changes. The
    /// log stays locked, so no other member can start on the directory in between.
    /// </summary>
    public Backend ReopenDatabaseChecked()
    {
        _backend!.Dispose();
        _backend = null;
        return _backend = Backend.Open(_files, options.DatabasePath, DatabaseOpener.BoltOptionsOf(options));
    }

    /// <summary>
    /// Creates the files of a new member. The lineage is stored before the log is created, because a directory with a log counts
    /// as an existing member, and a crash in between must not leave one without its lineage.
    /// </summary>
    public BootstrapResult Create(RemoteCluster cluster, ulong id)
    {
        // The start has waited for other members since it found no log, and a disk may have been mounted meanwhile.
        if (WriteAheadLog.Exists(_files, options.LogDirectory))
        {
            throw new BootstrapException(
                $"a log has appeared in {options.LogDirectory} during this start; start again when its data is complete");
        }

        _backend = _database.OpenFirst();
        RecordWhetherFlagIsSet();
        _lineage.Write(cluster.Lineage);
        _wal = WriteAheadLog.Create(_files, options.LogDirectory,
            new Metadata { NodeID = id, ClusterID = cluster.ClusterId }.ToByteArray(), options.UnsafeNoSync);
        Identify(id, cluster.ClusterId);
        log.Info("starting local member", log.Local, log.Cluster);
        return Describe(id, new ClusterStore(cluster.ClusterId, _backend, options.MaxLearners));
    }

    /// <summary>Continues from the result of <see cref="Open"/>.</summary>
    /// <param name="forces">Whether to append the entries of a forced recovery first.</param>
    public BootstrapResult Continue(StoredState stored, bool forces)
    {
        if (stored.IsRestoredElsewhere)
        {
            _lineage.Write(stored.Lineage);
        }

        HardState state = stored.HardState;
        string[] dropped = [];
        if (forces)
        {
            // A member that starts at another address is a copy, as for a test. The original's peers rightly go on without it.
            if (stored.Applied.Members.GetValueOrDefault(stored.Id)?.IsAtAnyOf(options.PeerUrls) == true)
            {
                dropped = [.. stored.Recovery.UrlsOfVoters.Except(options.PeerUrls)];
            }

            IReadOnlyList<string>? peerUrls = stored.Recovery.IsListed ? null : options.PeerUrls;
            (state, Entry[] appended) = stored.Recovery.Write(_wal!, _lineage, options.Random, peerUrls);
            stored.Entries.AddRange(appended);
        }

        RecordWhetherFlagIsSet();

        // Everything in the database was committed, even if the last hard state has a lower commit index.
        ulong commit = Math.Max(state.Commit, stored.DatabaseIndex);
        log.Info(forces ? "forcing restart member" : "restarting local member", log.Cluster, log.Local, ("commit-index", commit));
        foreach (ClusterMember member in stored.Applied.Sorted)
        {
            log.Info("recovered/added member from store", log.Cluster, log.Local, ("recovered-remote-peer-id", member.HexId),
                ("recovered-remote-peer-urls", member.PeerUrls), ("recovered-remote-peer-is-learner", member.IsLearner));
        }

        WalSnapshot start = stored.Start;
        ulong applied = Math.Max(start.Index, stored.DatabaseIndex);
        return Describe(stored.Id, stored.Cluster) with
        {
            HardState = state with { Commit = commit },
            Entries = _trimmer!.CreateLog(start, stored.Entries),
            Configuration = applied == 0 ? ConfState.Empty : ConfigurationOf(stored),
            Applied = applied,
            AppliedTerm = applied > start.Index ? stored.Entries[(int)(applied - start.Index - 1)].Term : start.Term,
            SnapshotIndex = start.Index,
            AppliedBytes = _trimmer.AppliedBytes,
            DroppedVoterUrls = dropped,
        };
    }

    /// <summary>
    /// Records in <c>member/forced</c> whether this start has --force-new-cluster, so that the next one can tell a forgotten
    /// flag. Without the flag, the database must be locked, or a stray process could arm the flag of a running member.
    /// </summary>
    /// <remarks>
    /// The file is written before the member can gain a peer, so no start with the flag finds new peers without it. A recovery
    /// writes it after its log is durable. A crash in between leaves a member that is alone, and may force again.
    /// </remarks>
    public void RecordWhetherFlagIsSet()
    {
        if (options.ForceNewCluster)
        {
            options.Record.Forced.Update(MemberMarkerFiles.FlagWasSet);
        }
        else
        {
            options.Record.Forced.Delete();
        }
    }

    /// <summary>Leaves the log and the database open for a member, which closes them.</summary>
    public void HandOver() => (_wal, _backend) = (null, null);

    public void Dispose()
    {
        _wal?.Dispose();
        _backend?.Dispose();
        HandOver();
    }

    private static ConfState ConfigurationOf(StoredState stored) =>
        stored.Applied.Members.Count > 0 ? stored.Applied.ToConfState() : stored.Start.ConfState ?? ConfState.Empty;

    private void Identify(ulong id, ulong clusterId) => (log.LocalId, log.ClusterId) = ($"{id:x}", $"{clusterId:x}");

    private BootstrapResult Describe(ulong id, ClusterStore cluster) =>
        new(id, _backend!, cluster, _wal!, Snapshots, new LocalLineage(_lineage));

    /// <summary>
    /// Completes the installation of a received snapshot if a crash came after its record in the log and before the exchange of
    /// the database (spec 05 §7).
    /// </summary>
    private void InstallReceivedDatabase(Backend backend, ulong index)
    {
        if (index <= backend.ConsistentIndex)
        {
            return;
        }

        string received = Snapshots.DatabasePathOf(index);
        if (!_files.FileExists(received))
        {
            log.Warn("failed to find [SNAPSHOT-INDEX].snap.db", ("snapshot-index", index), ("snapshot-file-path", received));
            throw DatabaseLostException.BehindSnapshot();
        }

        backend.Replace(received);
        if (backend.ConsistentIndex < index && backend.ConsistentIndex != 0)
        {
            throw new BootstrapException(
                $"database file ({options.DatabasePath} index {backend.ConsistentIndex}) "
                + $"does not match with snapshot (index {index})");
        }
    }
}
