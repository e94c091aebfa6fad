using System.ComponentModel;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Loop;
using Quorate.Replication.Membership;
using Quorate.Replication.Queues;
using Quorate.Replication.Requests;
using Quorate.Replication.Running;
using Quorate.Replication.Starting;
using Quorate.Server.Membership;
using Quorate.Storage.Bolt;

// The class was released in this namespace, which therefore differs from its folder.
namespace Quorate.Server.Replication;

/// <summary>
/// One member of a cluster: the loops that replicate, write, apply and commit entries, and the resulting state. This class only
/// passes each call to the part that handles it. <c>StartAsync</c> starts it. It ends after <see cref="StopAsync"/>, or by
/// itself (<see cref="Stopped"/>).
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Member : IMember, IPeerHandler, IAsyncDisposable
{
    private readonly MemberParts _parts;
    private readonly MemberContext _local;
    private readonly MemberState _state;
    private readonly ClusterStore _cluster;
    private readonly Proposer _proposer;
    private readonly ReadBarrier _reads;

    private Member(MemberParts parts)
    {
        _parts = parts;
        _local = parts.Local;
        _state = _local.State;
        _cluster = parts.ReplicatedState.Cluster;
        _proposer = parts.Proposer;
        _reads = parts.Reads;
        Options = _local.Options;
        Id = _local.Id;
        Keyspace = parts.ReplicatedState.Keyspace;
        Watches = parts.ReplicatedState.Watches;
        Leases = parts.ReplicatedState.Leases;
        Auth = parts.ReplicatedState.Auth;
        Backend = parts.ReplicatedState.Backend;
    }

    public event Action<ulong>? LeaderChanged
    {
        add => _parts.LoopCallbacks.LeaderChanged += value;
        remove => _parts.LoopCallbacks.LeaderChanged -= value;
    }

    /// <summary>Raised on the log writer's thread after each sync of the log, with its duration.</summary>
    public event Action<TimeSpan>? LogSynced
    {
        add => _parts.Workers.Writer.Synced += value;
        remove => _parts.Workers.Writer.Synced -= value;
    }

    public MemberOptions Options { get; }

    public ulong Id { get; }

    public ulong ClusterId => _cluster.View.ClusterId;

    public string AdvertisedVersion => _local.AdvertisedVersion;

    public ClusterView Cluster => _cluster.View;

    public Keyspace Keyspace { get; }

    public WatchHub Watches { get; }

    public Lessor Leases { get; }

    public AuthStore Auth { get; }

    public Backend Backend { get; }

    /// <summary>
    /// Whether the member started from an existing log. Completing an interrupted first start does not count as a restart.
    /// </summary>
    public bool IsRestart => _local.IsRestart;

    public ulong LeaderId => _state.Leader;

    public bool IsLeader => _state.Leads;

    public bool IsLearner => _local.IsLearner;

    public ulong Term => _state.Term;

    public ulong CommittedIndex => _state.Committed;

    public ulong AppliedIndex => _local.AppliedIndex;

    /// <summary>The term of the last applied entry.</summary>
    public ulong AppliedTerm => _state.AppliedTerm;

    public bool IsReady => _local.IsReady;

    bool IMember.KnowsMembersOf34 => Cluster.IsAtLeast(4) ? Cluster.HasMembersOf34 : _local.HasSeenPeerOf34;

    /// <summary>
    /// Completes when the member may serve clients, which is not before it has published its name and client URLs.
    /// </summary>
    public Task Ready => _local.Ready;

    public IReadOnlyList<AlarmMember> Alarms => _parts.ReplicatedState.Alarms.All;

    public IReadOnlyList<string> Warnings =>
        [.. Divergence.Warnings, .. _parts.PeerPoller.Patches.Warnings, .. _local.Transport.Transfers];

    public long Quota => _local.QuotaBytes;

    public Task<string> Stopped => _local.Lifetime.Stopped;

    /// <summary>The error that ended the member; null if it did not fail.</summary>
    public Exception? Failure => _local.Lifetime.Failure;

    /// <summary>Whether the member ends, or has ended, because it was removed from the cluster.</summary>
    public bool WasRemoved => _parts.Removal.WasRemoved;

    /// <summary>The number of proposals made on this member that still wait for their outcome.</summary>
    public int PendingProposals => _local.Queues.Proposals.Count;

    /// <summary>The parts of the member that make no progress now.</summary>
    public IReadOnlyList<Stall> Stalls => _parts.Progress.Stalls;

    /// <summary>The time until timed work is due, for a member without threads.</summary>
    public TimeSpan TimeUntilDue => _parts.Workers.TimeUntilDue;

    public string SnapshotDirectory => Options.SnapshotDirectory;

    ClusterVerdict IMember.Verdict => LocalClusterHealth.Of(_local, _parts.ReplicatedState, Stalls);

    Protocol.Verdicts.ContactListResponse IMember.Report => LocalClusterHealth.Report(_local, _parts.ReplicatedState, Stalls);

    Lineage? IPeerHandler.Lineage => Lineage;

    DivergenceState IMember.Divergence => Divergence;

    internal DivergenceState Divergence => _local.Divergence;

    internal Findings Findings => _local.Findings;

    void IMember.ObserveExpiries(Action<LeaseRevokeRequest, LeaseRevokeResponse> observer) => _local.LeaseExpired = observer;

    void IMember.ObserveChanges(Action<string, string> observer) => _local.Changes.Recorded = observer;

    TimeSpan? IMember.ReplacementDue =>
        Findings.All.Any(each => each.Kind == ConcernKind.ReplacementPending) ? Findings.ReplacementDue : null;

    Task<SpareOfferResponse> IMember.OfferSpareAsync(SpareOfferRequest offer) => _parts.SpareOfferHandler.RespondAsync(offer);

    Task<DrainResponse> IMember.DrainAsync(DrainRequest request) => _parts.DrainHandler.RespondAsync(request);

    /// <inheritdoc cref="Quorate.Replication.Upkeep.Polling.RemovalCheck.HasHandedOver"/>
    internal bool HasHandedOver => _parts.Removal.HasHandedOver;

    /// <inheritdoc cref="Quorate.Replication.Upkeep.Polling.RemovalCheck.IsReleased"/>
    internal bool IsReleased => _parts.Removal.IsReleased;

    /// <summary>Whether a forced recovery has removed this member.</summary>
    internal bool IsReplaced => _parts.Removal.IsReplaced;

    /// <summary>Whether the member has failed on a damaged database, and another member could send a whole one.</summary>
    internal bool MayHeal => Failure is BoltException && Cluster.Members.Count > 1;

    /// <inheritdoc cref="MemberLifetime.IsLeaving"/>
    internal bool IsLeaving => _local.Lifetime.IsLeaving;

    internal Lineage? Lineage => _local.Lineage;

    internal Task Published => _local.Published.Task;

    internal PeerReports PeerReports => _local.PeerReports;

    internal MemberLoop Loop => _parts.Workers.Loop;

    internal Applier Applier => _parts.Workers.Applier;

    internal CancellationToken Ending => _local.Ending;

    /// <summary>
    /// Starts a member from its data directory, which the first start creates. Throws <see cref="BootstrapException"/> if it
    /// cannot start. The member serves clients when <see cref="Ready"/> completes.
    /// </summary>
    /// <param name="identified">Called when the member and cluster ids are known, before the transport starts.</param>
    public static async Task<Member> StartAsync(MemberOptions options, IPeerTransport transport, CancellationToken cancellation,
        Action<Member>? identified = null)
    {
        using var factory = new MemberFactory(options, transport);
        return await StartAsync(factory, identified, cancellation).ConfigureAwait(false);
    }

    internal static async Task<Member> StartAsync(MemberFactory factory, Action<Member>? identified,
        CancellationToken cancellation)
    {
        (MemberParts parts, BootstrapResult start) = await factory.CreateAsync(cancellation).ConfigureAwait(false);
        var member = new Member(parts);
        identified?.Invoke(member);
        parts.Start(member, start.Remotes);
        return member;
    }

    /// <summary>
    /// Stops the member. A leader transfers its leadership first. Waiting requests fail with
    /// <see cref="EtcdErrors.ServerStopped"/>, and all accepted entries are written to disk.
    /// </summary>
    public async Task StopAsync(CancellationToken cancellation = default)
    {
        if (!_local.Lifetime.IsEnding)
        {
            await HandOverAsync(cancellation).ConfigureAwait(false);
        }

        await EndAsync("stopped").ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync() => await StopAsync().ConfigureAwait(false);

    /// <summary>
    /// For a member without threads, runs all pending work on the calling thread. Returns false if there was none.
    /// </summary>
    /// <param name="mayRun">
    /// Returns false for the names of loops to hold back, which simulates a slow disk. Null runs all loops.
    /// </param>
    public bool Step(Predicate<string>? mayRun = null) => _parts.Workers.Step(mayRun);

    /// <summary>
    /// Ends a member without threads as a crash would: nothing more is written, and no file is closed properly.
    /// </summary>
    public void Crash() => _local.Lifetime.Crash(_parts.Workers.Abandon);

    public ulong NextRequestId() => _proposer.NextRequestId();

    public ValueTask<object> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        _proposer.ProposeAsync(request, cancellation);

    public void Propose(InternalRaftRequest request, IProposalCallback proposer, CancellationToken cancellation)
    {
        var call = new ProposalCallbackAdapter(proposer);
        _local.Supervisor.Observe("call", call.ReportAsync(_proposer.Propose(request, call, cancellation)));
    }

    ValueTask<object> IMember.ProposeAsync(InternalRaftRequest request, IQueuedCall? call, CancellationToken cancellation) =>
        _proposer.ProposeAsync(request, cancellation, call);

    public ValueTask ReadBarrierAsync(CancellationToken cancellation) => _reads.WaitAsync(cancellation);

    ValueTask<object> IMember.BeginReadBarrier(IQueuedCall? call, CancellationToken cancellation) =>
        _reads.Begin(call, cancellation);

    public Task WaitAppliedAsync(ulong index, CancellationToken cancellation) => _reads.WaitAppliedAsync(index, cancellation);

    /// <summary>
    /// Waits until this member has applied all entries that it knows to be committed. Throws
    /// <see cref="EtcdErrors.TimedOutWaitingForApply"/> after one second.
    /// </summary>
    public Task CatchUpAsync(CancellationToken cancellation) => _reads.CatchUpAsync(cancellation);

    public Task<ClusterMember> AddMemberAsync(IReadOnlyList<string> peerUrls, bool isLearner, CancellationToken cancellation) =>
        _parts.MembershipRequests.AddAsync(peerUrls, isLearner, cancellation);

    public Task RemoveMemberAsync(ulong id, CancellationToken cancellation) =>
        _parts.MembershipRequests.RemoveAsync(id, Timeout.InfiniteTimeSpan, cancellation);

    Task IMember.RemoveMemberAsync(ulong id, TimeSpan notice, CancellationToken cancellation) =>
        _parts.MembershipRequests.RemoveAsync(id, notice, cancellation);

    public Task UpdateMemberAsync(ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        _parts.MembershipRequests.UpdateAsync(id, peerUrls, cancellation);

    public Task PromoteMemberAsync(ulong id, string? token, CancellationToken cancellation) =>
        _parts.MembershipRequests.PromoteAsync(id, token, cancellation);

    /// <summary>Promotes a learner on the leader, if the learner has caught up (spec 03 §3.5).</summary>
    public Task PromoteLocalAsync(ulong id, CancellationToken cancellation) =>
        _parts.MembershipRequests.PromoteLocalAsync(id, cancellation);

    public Task MoveLeaderAsync(ulong target, CancellationToken cancellation) =>
        _parts.Leadership.MoveLeaderAsync(target, cancellation);

    /// <summary>
    /// If this member leads, transfers the leadership to another connected voter before it stops. Calls after the first do
    /// nothing.
    /// </summary>
    public Task HandOverAsync(CancellationToken cancellation = default) => _parts.Leadership.HandOverAsync(cancellation);

    public Task<long> RenewLeaseAsync(long id, CancellationToken cancellation) =>
        _parts.Leases.RenewAsync(id, call: null, cancellation);

    Task<long> IMember.RenewLeaseAsync(long id, IQueuedCall? call, CancellationToken cancellation) =>
        _parts.Leases.RenewAsync(id, call, cancellation);

    public Task<LeaseTimeToLiveResponse> LeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation) =>
        _parts.Leases.TimeToLiveAsync(id, withKeys, cancellation);

    public async Task<long?> RenewLocalLeaseAsync(long id, CancellationToken cancellation) =>
        await _parts.Leases.RenewLocalAsync(id, cancellation).ConfigureAwait(false) is > 0 and long ttl ? ttl : null;

    Task<long[]> IMember.RenewLocalLeasesAsync(long[] ids, CancellationToken cancellation) =>
        _parts.Leases.RenewLocalAsync(ids, cancellation);

    public Task<LeaseTimeToLiveResponse> LocalLeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation) =>
        _parts.Leases.LocalTimeToLiveAsync(id, withKeys, cancellation);

    public Task<BoltReadTransaction> SnapshotAsync(CancellationToken cancellation) =>
        _parts.Maintenance.SnapshotAsync(cancellation);

    public Task DefragmentAsync(CancellationToken cancellation) => _parts.Maintenance.DefragmentAsync(cancellation);

    public void RaiseNoSpace() => _parts.NoSpaceAlarm.Raise();

    public Task<RaftStatus> StatusAsync(CancellationToken cancellation) => OnLoopAsync(node => node.Status(), cancellation);

    public void Receive(Message message) => _parts.Peers.Receive(message);

    public bool IsRemoved(ulong id) => _cluster.View.Removed.Contains(id);

    public bool IsMember(ulong id) => _cluster.View.Members.ContainsKey(id);

    public void ReportUnreachable(ulong id) => _local.Inbox.Post(new LoopEvent(LoopEventKind.Unreachable, id));

    public void ReportSnapshot(ulong id, bool failed) =>
        _local.Inbox.Post(new LoopEvent(failed ? LoopEventKind.SnapshotFailed : LoopEventKind.SnapshotSent, id));

    public void ReportRemoved() => ((IPeerHandler)this).ReportRemoved(reporter: 0);

    void IPeerHandler.ReportRemoved(ulong reporter) =>
        _local.Supervisor.Observe("removal", _parts.Removal.EndIfConfirmedAsync(reporter));

    Task IPeerHandler.ReceiveRemovalNoticeAsync(bool isWithdrawn) => RemovalNotice.ReceiveAsync(_local, isWithdrawn);

    void IPeerHandler.ReportStopped(ulong id) => _local.Inbox.Post(new LoopEvent(LoopEventKind.Stopped, id));

    void IPeerHandler.ReportStranger(ulong id, IReadOnlyList<string> urls) => _parts.LostDataCheck.CheckUnknownPeer(id, urls);

    Task<MemberIdStatus?> IPeerHandler.FindStatusAsync(ulong id, CancellationToken cancellation) =>
        _parts.Peers.FindStatusAsync(id, cancellation);

    internal MemberIdStatus? FindStanding(RaftLog log, ulong id) => _parts.Peers.FindStanding(log, id);

    internal Task<T> OnLoopAsync<T>(Func<RaftNode, T> function, CancellationToken cancellation) =>
        _local.OnLoopAsync(function, cancellation);

    internal ValueTask<object> ProposeRaw(ulong id, byte[] data, CancellationToken cancellation) =>
        _proposer.ProposeRaw(id, data, cancellation);

    internal void BeginServing() => _local.SetReady();

    /// <summary>Sets what runs before the member ends because a recovery has replaced it.</summary>
    internal void WhenReplaced(Func<Task> action) => _parts.Removal.Replaced = action;

    internal void Retire(IReadOnlyList<ClusterMember> remaining) => _parts.Removal.BeginEnd(TimeSpan.Zero, remaining);

    internal Task EndAsync(string reason) => _local.Lifetime.EndAsync(reason);

    internal void Fail(string what, Exception error) => _local.Lifetime.Fail(what, error);
}
