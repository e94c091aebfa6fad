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

/// <summary>
/// Opens a member's data directory, and creates its parts, each after those that it uses. Between these two steps, the caller can
/// inspect the data, and refuse the start before anything is sent.
/// </summary>
internal sealed class MemberFactory(MemberOptions given, IPeerTransport transport) : IDisposable
{
    private readonly MemberLog _log = new(given.Log);
    private Bootstrapped? _opened;

    /// <summary>Settings that depend on the data may be changed between the two steps.</summary>
    public MemberOptions Options { get; set; } = given with
    {
        Files = new ReservingFileSystem(given.Files,
            new DiskSpace(given.Files, given.SnapshotDirectory, given.LogDirectory) { KeepsOldLog = given.MaxWals == 0 }),
        Heap = new HeapPlan(given.HeapLimit, given.MemoryBytes),
        Supervisor = given.Supervisor == Supervisor.Default ? new(given.Log, given.Time) : given.Supervisor,
    };

    public Task<Bootstrapped> OpenAsync(CancellationToken cancellation) => UseAsync(opened => opened, cancellation);

    public Task<(MemberParts Parts, Bootstrapped Start)> CreateAsync(CancellationToken cancellation) => UseAsync(start =>
    {
        var local = new MemberContext(start.Id, Options, start.Cluster, start.Lineage, _log)
        {
            Transport = transport,
            IsRestart = start.IsRestart,
        };
        MemberParts parts = CreateParts(local, start);
        parts.DivergenceCheck.Recall();
        Subscribe(parts);
        WalSpace.Shorten(Options.Files, Options.LogDirectory, start.Wal, start.Snapshots,
            () => parts.Workers.Applier.Describe().ToSnapshot(), start.HardState);
        _opened = null;
        return (parts, start);
    }, cancellation);

    /// <summary>Closes the files, unless a member has taken them over.</summary>
    public void Dispose()
    {
        _opened?.Wal.Dispose();
        _opened?.Backend.Dispose();
        _opened = null;
    }

    private async Task<T> UseAsync<T>(Func<Bootstrapped, T> step, CancellationToken cancellation)
    {
        try
        {
            return step(_opened ??= await new Bootstrap(Options, transport, _log).RunAsync(cancellation).ConfigureAwait(false));
        }
        catch (Exception error) when (_opened is not null && error is AuthException or RaftFatalException or FormatException)
        {
            throw new BootstrapException(error.Message, error);
        }
        catch (StorageException error)
        {
            // The start did not check all pages first. Without the stored index it does, and replaces a damaged database.
            Dispose();
            if (!Backend.DeleteStoredIndex(Options.Files, Options.StoredIndexPath))
            {
                throw;
            }

            _log.Warn("the database is damaged; starting again with a check of all of it", ("error", error.Message));
            return await UseAsync(step, cancellation).ConfigureAwait(false);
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
            PeerChecks = new PeerChecks(local, admission, lineage => applier.Call(() => start.Lineage.Learn(lineage))),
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
