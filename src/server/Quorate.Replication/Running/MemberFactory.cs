using Quorate.Auth;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Loop;
using Quorate.Replication.Queues;
using Quorate.Replication.Requests;
using Quorate.Replication.Spares;
using Quorate.Replication.Starting;
using Quorate.Replication.Upkeep;
using Quorate.Replication.Upkeep.Corruption;
using Quorate.Server.Replication;
using Quorate.Storage;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Running;

/// <summary>Opens a member's data directory, and creates its parts, each after those that it uses.</summary>
internal static class MemberFactory
{
    public static async Task<(MemberParts Parts, Bootstrapped Start)> CreateAsync(MemberOptions options, IPeerTransport transport,
        CancellationToken cancellation)
    {
        var log = new MemberLog(options.Log);
        var disk = new DiskSpace(options.Files, options.SnapshotDirectory, options.LogDirectory)
        {
            KeepsOldLog = options.MaxWals == 0,
        };
        options = options with
        {
            Files = new ReservingFileSystem(options.Files, disk),
            Heap = new HeapPlan(options.HeapLimit, options.MemoryBytes),
            Supervisor = options.Supervisor == Supervisor.Default ? new(options.Log, options.Time) : options.Supervisor,
        };
        try
        {
            return await OpenAsync(options, transport, log, cancellation).ConfigureAwait(false);
        }
        catch (StorageException error)
        {
            // The start did not check all pages first. Without the stored index it does, and replaces a damaged database.
            if (!Backend.DeleteStoredIndex(options.Files, options.StoredIndexPath))
            {
                throw;
            }

            log.Warn("the database is damaged; starting again with a check of all of it", ("error", error.Message));
            return await OpenAsync(options, transport, log, cancellation).ConfigureAwait(false);
        }
    }

    private static async Task<(MemberParts Parts, Bootstrapped Start)> OpenAsync(MemberOptions options, IPeerTransport transport,
        MemberLog log, CancellationToken cancellation)
    {
        Bootstrapped start = await new Bootstrap(options, transport, log).RunAsync(cancellation).ConfigureAwait(false);
        try
        {
            options.CheckStoredPeerUrls?.Invoke(start.Cluster.View.Members.GetValueOrDefault(start.Id)?.PeerUrls ?? []);
            if (options.Opened is { } opened)
            {
                Version version = await opened(start.Id, start.Cluster.View, start.Lineage.Current).ConfigureAwait(false);
                options = options with { CompatVersion = version };
            }

            var local = new MemberContext(start.Id, options, start.Cluster, start.Lineage, log)
            {
                Transport = transport,
                IsRestart = start.IsRestart,
            };
            MemberParts parts = CreateParts(local, start);
            parts.DivergenceCheck.Recall();
            Subscribe(parts);
            WalSpace.Shorten(options.Files, options.LogDirectory, start.Wal, start.Snapshots,
                () => parts.Workers.Applier.Describe().ToSnapshot(), start.HardState);
            return (parts, start);
        }
        catch (Exception error)
        {
            start.Wal.Dispose();
            start.Backend.Dispose();
            throw error is AuthException or RaftFatalException or FormatException
                ? new BootstrapException(error.Message, error)
                : error;
        }
    }

    private static MemberParts CreateParts(MemberContext local, Bootstrapped start)
    {
        MemberOptions options = local.Options;
        var ids = new RequestIds(local.Id, options.Time.GetUtcNow());
        var stores = new ReplicatedState(start.Backend, start.Cluster, options, local.Log, local.Id);
        RaftNode node = CreateNode(local, start);
        options.Heap.Register(HeapPart.Log, () => node.LogEntries.Bytes);
        var committer = new DatabaseCommitter(stores.Backend, stores.Keyspace, start.Snapshots, options, local.Log);
        var writer = new WalWriter(start.Wal, start.Snapshots, local.Transport, options.Time, local.Log)
        {
            Inbox = local.Inbox,
            Metrics = options.Metrics,
            DiskCheck = new SlowDiskCheck(local, () => committer.IsDefragmenting),
        };
        var applier = new Applier(local, stores, committer, start);

        var batcher = new ReadIndexBatcher(node, ids, local.Queues.Waiters, options.Time) { Log = local.Log };
        var reads = new ReadBarrier(local, batcher);
        var proposer = new Proposer(local, ids, new ProposalRules(local, stores), reads, stores);

        var checkpoints = new LeaseCheckpoints(local, stores.Leases, proposer);
        var progress = new ProgressMonitor(local, writer, applier, committer);
        var tasks = new TickTasks(local, applier, proposer, reads, checkpoints, progress);
        var admission = new Admission(local, start, applier);
        var removal = new Removal(local);
        var alarm = new NoSpaceAlarm(local, applier, proposer);
        var members = new MembershipRequests(local, proposer, reads);
        var owner = new LoopOwner(local, tasks, admission, removal, alarm, new MemoryAlarm(local, stores, proposer));
        var loop = new MemberLoop(local, node, owner, batcher, writer, applier);
        return new MemberParts
        {
            Local = local,
            ReplicatedState = stores,
            Workers = new MemberWorkers(local, loop, writer, applier, committer),
            LoopOwner = owner,
            Peers = new PeerConnections(local, admission),
            Proposer = proposer,
            Reads = reads,
            MembershipRequests = members,
            SpareOffers = new SpareOffers(local, proposer, reads, members),
            Leadership = new LeadershipTransfer(local),
            Leases = new LeaseRequests(local, stores.Leases, checkpoints, reads),
            Maintenance = new DatabaseMaintenance(local, stores.Backend, applier, committer),
            Progress = progress,
            TickTasks = tasks,
            Admission = admission,
            Removal = removal,
            NoSpaceAlarm = alarm,
            Survey = new ClusterSurvey(local, start.Lineage, applier),
            DivergenceCheck = new DivergenceCheck(local, stores, reads),
        };
    }

    private static RaftNode CreateNode(MemberContext local, Bootstrapped start)
    {
        MemberOptions options = local.Options;
        var raft = new RaftOptions
        {
            Id = local.Id,
            ElectionTick = options.ElectionTicks,
            PreVote = options.PreVote,
            HandsOverWhenStalled = true,
            WaitsForSlowVotes = true,
            StopsAtOwnRemoval = true,
            OmitsRepeatedResponses = true,
            ConfirmsOwnReads = true,
            MaxInflightMessages = options.MaxInflightMessages,
            MaxInflightBytes = (ulong)Math.Max(options.MaxEntryBytes / 4, 1 << 20),
            Applied = start.Applied,
            Random = options.Random,
            Log = local.Log.Raft,
        };
        var node = new RaftNode(raft, start.HardState, start.Entries, start.Configuration);

        // Another version may have applied the entries so far, with other effects than they would have now. Without the first
        // entry, this member sends new members its state instead of its log.
        node.LogEntries.Compact(Math.Min(start.Applied, 1));
        return node;
    }

    /// <summary>Connects the events by which a part reaches one that was created after it.</summary>
    private static void Subscribe(MemberParts parts)
    {
        MemberLifetime lifetime = parts.Local.Lifetime;
        lifetime.Close = parts.CloseAsync;
        parts.Local.Disk.Filled += parts.NoSpaceAlarm.CheckDisk;
        parts.ReplicatedState.Cluster.Changed += parts.Peers.Update;
        foreach (Worker worker in parts.Workers.All)
        {
            worker.Failed = (failed, error) => lifetime.Fail(failed.Name, error);
        }

        parts.ReplicatedState.Backend.Damaged += error => lifetime.Fail("database", error);
    }
}
