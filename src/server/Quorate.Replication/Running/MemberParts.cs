using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Loop;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Queues;
using Quorate.Replication.Requests;
using Quorate.Replication.Spares;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Upkeep;
using Quorate.Replication.Upkeep.Alarms;
using Quorate.Replication.Upkeep.Corruption;
using Quorate.Replication.Upkeep.Polling;
using Quorate.Replication.Upkeep.Stalls;
using Quorate.Storage;

namespace Quorate.Replication.Running;

/// <summary>The parts of a member, each created after those that it uses, and the order of start and stop.</summary>
internal sealed class MemberParts
{
    private readonly IReadOnlyList<ClusterMember> _remotes;

    public MemberParts(MemberContext local, BootstrapResult start)
    {
        _remotes = start.Remotes;
        MemberOptions options = (Local = local).Options;
        var ids = new RequestIds(local.Id, options.Time.GetUtcNow());
        ReplicatedState stores = ReplicatedState = new(start.Backend, start.Cluster, options, local.Log, local.Id);
        RaftNode node = CreateNode(local, start);
        options.Heap.Register(HeapConsumer.Log, () => node.LogEntries.Bytes);
        local.Inbox.MaxEntryBytes = () => options.Heap.LimitOf(HeapConsumer.Log) / 2;
        var committer = new DatabaseWorker(stores.Backend, stores.Keyspace, start.Snapshots, options, local.Log);
        var writer = new WalWriter(start.Wal, start.Snapshots, local.Transport, options.Time, local.Log)
        {
            Inbox = local.Inbox,
            Metrics = options.Metrics,
            DiskCheck = new SlowDiskCheck(local, () => committer.IsDefragmenting),
        };
        var applier = new Applier(local, stores, committer, start);

        var batcher = new ReadIndexBatcher(node, ids, local.Queues.Waiters, options.Time)
        {
            Log = local.Log,
            ChecksAllInvariants = options.ChecksAllInvariants,
        };
        Reads = new ReadBarrier(local, batcher);
        Proposer = new Proposer(local, ids, new ProposalAdmissionCheck(local, stores), Reads, stores);

        var checkpoints = new LeaseCheckpoints(local, stores.Leases, Proposer);
        Progress = new ProgressMonitor(local, writer, applier, committer);
        TickTasks = new TickTasks(local, applier, Proposer, Reads, checkpoints, Progress);
        LostDataCheck = new LostDataCheck(local, start, applier);
        Removal = new RemovalCheck(local);
        NoSpaceAlarm = new NoSpaceAlarm(local, applier, Proposer);
        MembershipRequests = new MembershipRequests(local, Proposer, Reads, stores.Auth);
        Leadership = new LeadershipTransfer(local);
        LoopCallbacks = new LoopCallbacks(local, TickTasks, LostDataCheck, Removal, NoSpaceAlarm,
            new MemoryAlarm(local, applier, Proposer, Leadership.HandOverAsync));
        var loop = new MemberLoop(local, node, LoopCallbacks, batcher, writer, applier);
        Workers = new MemberWorkers(local, loop, writer, applier, committer);
        Peers = new PeerConnections(local, LostDataCheck);
        var seats = new SeatChangeProposer(local, Proposer);
        SpareOfferHandler = new SpareOfferHandler(local, seats, Reads, MembershipRequests, stores);
        DrainHandler = new DrainHandler(local, seats, Reads);
        Leases = new LeaseRequests(local, stores.Leases, checkpoints, Reads);
        Maintenance = new SnapshotAndDefragRequests(local, stores.Backend, applier, committer);
        PeerPoller = new PeerPoller(local, LostDataCheck, lineage => applier.Call(() => start.Lineage.Learn(lineage)));
        DroppedVoters = new DroppedVoterCheck(local, start.DroppedVoterUrls);
        DivergenceCheck = new DivergenceCheck(local, stores, Reads);
        DivergenceCheck.Recall();

        // A part cannot be given another part that is created after it, so such connections are made here, through callbacks.
        local.Lifetime.Close = CloseAsync;
        local.Report = () => LocalClusterHealth.Report(local, stores, []);
        local.Disk.Filled += NoSpaceAlarm.CheckDisk;
        TickTasks.Ticked += new HandoverCompletion(local, seats, DrainHandler).Tick;
        stores.Cluster.Changed += Peers.Update;
        stores.Auth.Changed += ReportEmptyKeys;
        ReportEmptyKeys();
        stores.Backend.Damaged += error => local.Lifetime.Fail("database", error);
        foreach (Worker worker in Workers.All)
        {
            worker.Failed = (failed, error) => local.Lifetime.Fail(failed.Name, error);
        }

        void ReportEmptyKeys() => local.Findings.Report("empty-keys", stores.Auth.RolesWithEmptyKey is { Count: > 0 } roles
            ? [new Concern(ConcernKind.Other, 0, EmptyKeyGrants.Describe(roles))] : []);
    }

    public MemberContext Local { get; }

    public ReplicatedState ReplicatedState { get; }

    public MemberWorkers Workers { get; }

    public LoopCallbacks LoopCallbacks { get; }

    public PeerConnections Peers { get; }

    public Proposer Proposer { get; }

    public ReadBarrier Reads { get; }

    public MembershipRequests MembershipRequests { get; }

    public SpareOfferHandler SpareOfferHandler { get; }

    public DrainHandler DrainHandler { get; }

    public LeadershipTransfer Leadership { get; }

    public LeaseRequests Leases { get; }

    public SnapshotAndDefragRequests Maintenance { get; }

    public ProgressMonitor Progress { get; }

    public TickTasks TickTasks { get; }

    public LostDataCheck LostDataCheck { get; }

    public RemovalCheck Removal { get; }

    public NoSpaceAlarm NoSpaceAlarm { get; }

    public PeerPoller PeerPoller { get; }

    public DroppedVoterCheck DroppedVoters { get; }

    public DivergenceCheck DivergenceCheck { get; }

    public void Start(IPeerHandler handler)
    {
        Peers.Start(handler, _remotes);
        string version = Local.Cluster.Version is { } known ? known.ToString(2) : "to_be_decided";
        Local.Log.Info("starting etcd server", Local.Log.Local, ("local-server-version", Local.AdvertisedVersion),
            ("cluster-version", version));
        Workers.Start();
        TickTasks.Start();
        if (Local.Cluster.Removed.Contains(Local.Id))
        {
            // This member applied its own removal in an earlier run, and may have stopped before the others knew of it. So it
            // keeps answering them until they do, and then ends.
            Removal.BeginEnd(TimeSpan.Zero);
        }

        Local.Supervisor.Run("peer-checks", PeerPoller.RunAsync, Local.Ending);
        Local.Supervisor.Run("dropped-voters", DroppedVoters.RunAsync, Local.Ending);
        DivergenceCheck.Start();
        Local.Lifetime.SetRunning();
    }

    public async Task CloseAsync()
    {
        Workers.Stop();
        new Fences(Local.Options, Local.Log).StoreFailure(Local, Workers.Loop.Node.Leader);
        if (Local.Lifetime.Failure is IOException or StorageException or UnauthorizedAccessException)
        {
            await Removal.CheckAfterFileErrorAsync().ConfigureAwait(false);
        }

        await Local.Transport.StopAsync().ConfigureAwait(false);
        await DivergenceCheck.Ended.ConfigureAwait(false);
        ReplicatedState.Backend.Dispose();
    }

    private static RaftNode CreateNode(MemberContext local, BootstrapResult start)
    {
        MemberOptions options = local.Options;
        var raft = new RaftOptions
        {
            Id = local.Id,
            ElectionTick = options.ElectionTicks,
            PreVote = options.PreVote,
            MaxInflightMessages = options.MaxInflightMessages,
            MaxInflightBytes = (ulong)Math.Max(options.MaxEntryBytes / 4, 1 << 20),
            Applied = start.Applied,
            Random = options.Random,
            Log = local.Log.Raft,
        };
        var node = new RaftNode(raft, start.HardState, start.Entries, start.Configuration);

        // Another version of etcd or Quorate may have applied the existing entries, with other effects than they would have now.
        // A new member that replayed them could then differ from this one. Dropping the first entry from memory forces this
        // member, as a leader, to send new members a snapshot instead of the log.
        node.LogEntries.Compact(Math.Min(start.Applied, 1));
        return node;
    }
}
