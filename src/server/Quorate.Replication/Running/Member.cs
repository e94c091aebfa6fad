using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Loop;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Queues;
using Quorate.Replication.Requests;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Running;

/// <summary>
/// One member of a cluster: the loops that replicate, write, apply and commit entries, and the resulting state. This class only
/// passes each call to the part that handles it. <c>MemberStart</c> makes it. It ends after <see cref="StopAsync"/>, or by
/// itself (<see cref="Stopped"/>).
/// </summary>
internal sealed class Member : IPeerHandler, IAsyncDisposable
{
    private readonly MemberParts _parts;
    private readonly MemberContext _local;
    private readonly MemberState _state;
    private readonly ClusterStore _cluster;
    private readonly Proposer _proposer;
    private readonly ReadBarrier _reads;
    private readonly Action _raiseNoSpace;

    public Member(MemberParts parts)
    {
        _parts = parts;
        _local = parts.Local;
        _state = _local.State;
        _cluster = parts.ReplicatedState.Cluster;
        _proposer = parts.Proposer;
        _reads = parts.Reads;
        _raiseNoSpace = parts.NoSpaceAlarm.Raise;
        Options = _local.Options;
        Id = _local.Id;
        Keyspace = parts.ReplicatedState.Keyspace;
        Watches = parts.ReplicatedState.Watches;
        Leases = parts.ReplicatedState.Leases;
        Auth = parts.ReplicatedState.Auth;
        Backend = parts.ReplicatedState.Backend;
    }

    /// <summary>
    /// Raised when the leader changes, with the id of the new leader or 0. Handlers run on the thread of the member loop and must
    /// not block.
    /// </summary>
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

    /// <summary>The etcd version that this member announces.</summary>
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

    /// <summary>0 if no leader is known.</summary>
    public ulong LeaderId => _state.Leader;

    public bool IsLeader => _state.Leads;

    public bool IsLearner => _local.IsLearner;

    public ulong Term => _state.Term;

    public ulong CommittedIndex => _state.Committed;

    public ulong AppliedIndex => _local.AppliedIndex;

    /// <summary>The term of the last applied entry.</summary>
    public ulong AppliedTerm => _state.AppliedTerm;

    /// <summary>
    /// Whether the member serves clients: since its start, it has published its name and client URLs in the cluster, and has
    /// passed the checks that <see cref="MemberContext.AwaitsAdmission"/> may require.
    /// </summary>
    public bool IsReady => _local.IsReady;

    public PeerVersions PeerVersions => _local.Versions;

    /// <summary>
    /// Completes when the member may serve clients, which is not before it has published its name and client URLs.
    /// </summary>
    public Task Ready => _local.Ready;

    public IReadOnlyList<AlarmMember> Alarms => _parts.ReplicatedState.Alarms.All;

    /// <summary>
    /// Problems that an operator should know before they cause harm, such as members with an outdated etcd; shown in the status.
    /// </summary>
    public IReadOnlyList<string> Warnings =>
        [.. Divergence.Warnings, .. _parts.PeerPoller.Patches.Warnings, .. _local.Transport.Transfers];

    /// <summary>The storage quota in force, in bytes; 0 if there is none.</summary>
    public long Quota => _local.QuotaBytes;

    /// <summary>
    /// Completes with the reason when the member stops by itself, because it was removed from the cluster or has failed.
    /// </summary>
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

    /// <summary>How many more members the cluster can lose and what needs attention, as this member sees it.</summary>
    public ClusterVerdict Verdict => LocalClusterHealth.Of(_local, _parts.ReplicatedState, Stalls);

    /// <summary>
    /// This member's report on its own health and connections, from which clients and peers judge the cluster. Each call returns
    /// a new message.
    /// </summary>
    public ContactListResponse Report => LocalClusterHealth.Report(_local, _parts.ReplicatedState, Stalls);

    /// <summary>
    /// What the member has found by comparing its keys with those of its peers, and whether it has stopped serving because of
    /// that.
    /// </summary>
    public DivergenceState Divergence => _local.Divergence;

    public Findings Findings => _local.Findings;

    /// <summary>Reports each expired lease that this member has revoked as the leader. The observer must not block.</summary>
    public void ObserveExpiries(Action<LeaseRevokeRequest, LeaseRevokeResponse> observer) => _local.LeaseExpired = observer;

    /// <inheritdoc cref="AutomaticChangeLog.Recorded"/>
    public void ObserveChanges(Action<string, string> observer) => _local.Changes.Recorded = observer;

    /// <inheritdoc cref="Findings.ReplacementDue"/>
    public TimeSpan? ReplacementDue =>
        Findings.All.Any(each => each.Kind == ConcernKind.ReplacementPending) ? Findings.ReplacementDue : null;

    /// <summary>
    /// Handles the offer of a host to be a spare, which waits until the cluster needs another voter. Any member adds the host to
    /// its list of spares. If a voter is needed, the leader also takes the next step to make the host one.
    /// </summary>
    public Task<SpareOfferResponse> OfferSpareAsync(SpareOfferRequest offer) => _parts.SpareOfferHandler.RespondAsync(offer);

    /// <summary>
    /// Handles a request to drain a host, which means to move its vote elsewhere. The leader's response says whether the host may
    /// be stopped.
    /// </summary>
    public Task<DrainResponse> DrainAsync(DrainRequest request) => _parts.DrainHandler.RespondAsync(request);

    /// <inheritdoc cref="Quorate.Replication.Upkeep.Polling.RemovalCheck.HasHandedOver"/>
    public bool HasHandedOver => _parts.Removal.HasHandedOver;

    /// <inheritdoc cref="Quorate.Replication.Upkeep.Polling.RemovalCheck.IsReleased"/>
    public bool IsReleased => _parts.Removal.IsReleased;

    /// <summary>Whether a forced recovery has removed this member.</summary>
    public bool WasDroppedByRecovery => _parts.Removal.WasDroppedByRecovery;

    /// <summary>Whether the member has failed on a damaged database, and another member could send a whole one.</summary>
    public bool MayHeal => Failure is BoltException && Cluster.Members.Count > 1;

    /// <inheritdoc cref="MemberLifetime.IsLeaving"/>
    public bool IsLeaving => _local.Lifetime.IsLeaving;

    public Lineage? Lineage => _local.Lineage;

    public Task Published => _local.Published.Task;

    public PeerReports PeerReports => _local.PeerReports;

    public MemberLoop Loop => _parts.Workers.Loop;

    public Applier Applier => _parts.Workers.Applier;

    public CancellationToken Ending => _local.Ending;

    /// <summary>Starts the transport and the loops. The member serves clients when <see cref="Ready"/> completes.</summary>
    public void Start() => _parts.Start(this);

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

    /// <summary>Returns a unique request id, in etcd's format (spec 04 §7.3).</summary>
    public ulong NextRequestId() => _proposer.NextRequestId();

    /// <summary>
    /// Proposes a request and waits until it is applied on this member. Returns the response; throws an
    /// <see cref="EtcdException"/> if the request is refused or times out. The caller sets the user name and auth revision in the
    /// request's header; this method sets the rest.
    /// </summary>
    public ValueTask<object> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        _proposer.ProposeAsync(request, cancellation);

    /// <summary>
    /// Proposes a request on behalf of a client's call. The request is queued fairly under that client's account, and is dropped
    /// if the call is cancelled before its turn.
    /// </summary>
    public ValueTask<object> ProposeAsync(InternalRaftRequest request, IQueuedCall? call, CancellationToken cancellation) =>
        _proposer.ProposeAsync(request, cancellation, call);

    /// <summary>
    /// Completes when everything that was acknowledged before the call is applied on this member. A read of the local state is
    /// then linearizable.
    /// </summary>
    public ValueTask ReadBarrierAsync(CancellationToken cancellation) => _reads.WaitAsync(cancellation);

    /// <summary>
    /// Like <see cref="ReadBarrierAsync"/>, but the wait also ends if the client's call is cancelled. The result has no meaning;
    /// the method only has the return type of a proposal so that callers can await both in the same way.
    /// </summary>
    public ValueTask<object> BeginReadBarrier(IQueuedCall? call, CancellationToken cancellation) =>
        _reads.Begin(call, cancellation);

    /// <summary>
    /// Waits until this member has applied all entries that it knows to be committed. Throws
    /// <see cref="EtcdErrors.TimedOutWaitingForApply"/> after one second.
    /// </summary>
    public Task CatchUpAsync(CancellationToken cancellation) => _reads.CatchUpAsync(cancellation);

    public Task<ClusterMember> AddMemberAsync(IReadOnlyList<string> peerUrls, bool isLearner, CancellationToken cancellation) =>
        _parts.MembershipRequests.AddAsync(peerUrls, isLearner, cancellation);

    public Task RemoveMemberAsync(ulong id, CancellationToken cancellation) =>
        _parts.MembershipRequests.RemoveAsync(id, Timeout.InfiniteTimeSpan, cancellation);

    /// <summary>Removes a member, and gives it at most the time <c>notice</c> to send its clients away first.</summary>
    public Task RemoveMemberAsync(ulong id, TimeSpan notice, CancellationToken cancellation) =>
        _parts.MembershipRequests.RemoveAsync(id, notice, cancellation);

    public Task UpdateMemberAsync(ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        _parts.MembershipRequests.UpdateAsync(id, peerUrls, cancellation);

    /// <summary>Promotes a learner to a voter. A follower forwards the request to the leader, with its caller.</summary>
    public Task PromoteMemberAsync(ulong id, ForwardedCaller? caller, CancellationToken cancellation) =>
        _parts.MembershipRequests.PromoteAsync(id, caller, cancellation);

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

    /// <summary>
    /// Renews a lease on the leader. Returns its TTL in seconds, or 0 if it is unknown or expired (spec 02 §11.2).
    /// </summary>
    public Task<long> RenewLeaseAsync(long id, CancellationToken cancellation) =>
        _parts.Leases.RenewAsync(id, call: null, cancellation);

    /// <summary>
    /// Renews a lease on behalf of a client's call. If renewals have to wait for a connection to the leader, callers take turns.
    /// </summary>
    public Task<long> RenewLeaseAsync(long id, IQueuedCall? call, CancellationToken cancellation) =>
        _parts.Leases.RenewAsync(id, call, cancellation);

    /// <summary>Reads a lease's TTL and keys on the leader (spec 02 §11.4). The response has no header yet.</summary>
    public Task<LeaseTimeToLiveResponse> LeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation) =>
        _parts.Leases.TimeToLiveAsync(id, withKeys, cancellation);

    /// <summary>
    /// Renews a lease if this member is the leader, otherwise throws. It also serves the renewals that followers forward. Returns
    /// the TTL in seconds, or null if the lease is unknown or expired.
    /// </summary>
    public async Task<long?> RenewLocalLeaseAsync(long id, CancellationToken cancellation) =>
        await _parts.Leases.RenewLocalAsync(id, cancellation).ConfigureAwait(false) is > 0 and long ttl ? ttl : null;

    /// <summary>
    /// Like <see cref="RenewLocalLeaseAsync"/> for many leases, with a single confirmation by a quorum. Returns their TTLs in
    /// seconds, with 0 for each lease that must be renewed by a request of its own.
    /// </summary>
    public Task<long[]> RenewLocalLeasesAsync(long[] ids, CancellationToken cancellation) =>
        _parts.Leases.RenewLocalAsync(ids, cancellation);

    public Task<LeaseTimeToLiveResponse> LocalLeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation) =>
        _parts.Leases.LocalTimeToLiveAsync(id, withKeys, cancellation);

    /// <summary>
    /// Commits everything applied so far to the database, and opens a read transaction that includes it. The caller disposes the
    /// transaction.
    /// </summary>
    public Task<BoltReadTransaction> SnapshotAsync(CancellationToken cancellation) =>
        _parts.Maintenance.SnapshotAsync(cancellation);

    public Task DefragmentAsync(CancellationToken cancellation) => _parts.Maintenance.DefragmentAsync(cancellation);

    /// <summary>Raises the NOSPACE alarm for this member, unless it is raised already or being raised. Does not wait.</summary>
    public void RaiseNoSpace() => _parts.NoSpaceAlarm.Raise();

    /// <inheritdoc cref="WriteRefusals.CheckQuota"/>
    public void CheckQuota(long cost) => _proposer.Refusals.CheckQuota(cost, _raiseNoSpace);

    /// <summary>The state of the consensus core. On the leader it includes the progress of each member.</summary>
    public Task<RaftStatus> StatusAsync(CancellationToken cancellation) => OnLoopAsync(node => node.Status(), cancellation);

    public void Receive(Message message) => _parts.Peers.Receive(message);

    public bool IsRemoved(ulong id) => _cluster.View.Removed.Contains(id);

    public bool IsMember(ulong id) => _cluster.View.Members.ContainsKey(id);

    public void ReportUnreachable(ulong id) => _local.Inbox.Post(new LoopEvent(LoopEventKind.Unreachable, id));

    public void ReportSnapshot(ulong id, bool failed) =>
        _local.Inbox.Post(new LoopEvent(failed ? LoopEventKind.SnapshotFailed : LoopEventKind.SnapshotSent, id));

    public void ReportRemoved(ulong reporter) =>
        _local.Supervisor.Observe("removal", _parts.Removal.EndIfConfirmedAsync(reporter));

    public Task ReceiveRemovalNoticeAsync(bool isWithdrawn) => RemovalNotice.ReceiveAsync(_local, isWithdrawn);

    public void ReportStopped(ulong id) => _local.Inbox.Post(new LoopEvent(LoopEventKind.Stopped, id));

    public void ReportStranger(ulong id, IReadOnlyList<string> urls) => _parts.LostDataCheck.CheckUnknownPeer(id, urls);

    public Task<MemberIdStatus?> FindStatusAsync(ulong id, CancellationToken cancellation) =>
        _parts.Peers.FindStatusAsync(id, cancellation);

    public MemberIdStatus? FindStanding(RaftLog log, ulong id) => _parts.Peers.FindStanding(log, id);

    public Task<T> OnLoopAsync<T>(Func<RaftNode, T> function, CancellationToken cancellation) =>
        _local.OnLoopAsync(function, cancellation);

    public ValueTask<object> ProposeRaw(ulong id, byte[] data, CancellationToken cancellation) =>
        _proposer.ProposeRaw(id, data, cancellation);

    public void BeginServing() => _local.SetReady();

    /// <summary>Sets what runs before the member ends because a recovery has replaced it.</summary>
    public void WhenReplaced(Func<Task> action) => _parts.Removal.Replaced = action;

    public void Retire(IReadOnlyList<ClusterMember> remaining) => _parts.Removal.BeginEnd(TimeSpan.Zero, remaining);

    public Task EndAsync(string reason) => _local.Lifetime.EndAsync(reason);

    public void Fail(string what, Exception error) => _local.Lifetime.Fail(what, error);
}
