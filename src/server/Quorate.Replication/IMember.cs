using System.ComponentModel;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>One member of a cluster, as the gRPC and HTTP services use it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IMember
{
    MemberOptions Options { get; }

    ulong Id { get; }

    ulong ClusterId { get; }

    /// <summary>The etcd version that this member announces.</summary>
    string AdvertisedVersion { get; }

    ClusterView Cluster { get; }

    /// <summary>
    /// Whether some members may run etcd 3.4. Before the cluster version is decided, the versions that peers report answer that.
    /// </summary>
    internal bool KnowsMembersOf34 => Cluster.HasMembersOf34;

    Keyspace Keyspace { get; }

    WatchHub Watches { get; }

    Lessor Leases { get; }

    AuthStore Auth { get; }

    Backend Backend { get; }

    /// <summary>0 if no leader is known.</summary>
    ulong LeaderId { get; }

    bool IsLeader { get; }

    bool IsLearner { get; }

    ulong Term { get; }

    /// <summary>The term of the last applied entry.</summary>
    ulong AppliedTerm { get; }

    ulong CommittedIndex { get; }

    ulong AppliedIndex { get; }

    /// <summary>
    /// Whether the member serves clients: since its start, it has published its name and client URLs in the cluster, and has
    /// passed the checks that <see cref="MemberOptions.AwaitsAdmission"/> may require.
    /// </summary>
    bool IsReady { get; }

    /// <summary>Number of proposals by this member's callers that are not applied yet.</summary>
    int PendingProposals { get; }

    IReadOnlyList<AlarmMember> Alarms { get; }

    /// <summary>
    /// Problems that an operator should know before they cause harm, such as members with an outdated etcd; shown in the status.
    /// </summary>
    IReadOnlyList<string> Warnings => [];

    /// <summary>
    /// What the member has found by comparing its keys with those of its peers, and whether it has stopped serving because of
    /// that.
    /// </summary>
    internal DivergenceState Divergence => new();

    /// <summary>The parts of the member that make no progress now.</summary>
    IReadOnlyList<Stall> Stalls => [];

    /// <summary>How many more members the cluster can lose and what needs attention, as this member sees it.</summary>
    internal ClusterVerdict Verdict => new([], LeaderId != 0);

    /// <summary>
    /// This member's report on its own health and connections, from which clients and peers judge the cluster. Each call returns
    /// a new message.
    /// </summary>
    internal Protocol.Verdicts.ContactListResponse Report => new();

    /// <inheritdoc cref="Findings.ReplacementDue"/>
    internal TimeSpan? ReplacementDue => null;

    /// <summary>
    /// Handles the offer of a host to be a spare, which waits until the cluster needs another voter. Any member adds the host to
    /// its list of spares. If a voter is needed, the leader also takes the next step to make the host one.
    /// </summary>
    internal Task<Protocol.Verdicts.SpareOfferResponse> OfferSpareAsync(Protocol.Verdicts.SpareOfferRequest offer) =>
        throw new NotSupportedException();

    /// <summary>
    /// Handles a request to drain a host, which means to move its vote elsewhere. The leader's response says whether the host may
    /// be stopped.
    /// </summary>
    internal Task<Protocol.Verdicts.DrainResponse> DrainAsync(Protocol.Verdicts.DrainRequest request) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="AutomaticChangeLog.Recorded"/>
    internal void ObserveChanges(Action<string, string> observer)
    {
    }

    /// <summary>Reports each expired lease that this member has revoked as the leader. The observer must not block.</summary>
    internal void ObserveExpiries(Action<LeaseRevokeRequest, LeaseRevokeResponse> observer)
    {
    }

    /// <summary>The storage quota in force, in bytes; 0 if there is none.</summary>
    long Quota { get; }

    /// <summary>
    /// Completes with the reason when the member stops by itself, because it was removed from the cluster or has failed.
    /// </summary>
    Task<string> Stopped { get; }

    /// <summary>
    /// Raised when the leader changes, with the id of the new leader or 0. Handlers run on the thread of the member loop and must
    /// not block.
    /// </summary>
    event Action<ulong>? LeaderChanged;

    /// <summary>
    /// Proposes a request and waits until it is applied on this member. Returns the response; throws an
    /// <see cref="EtcdException"/> if the request is refused or times out. The caller sets the user name and auth revision in the
    /// request's header; this method sets the rest.
    /// </summary>
    ValueTask<object> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation);

    /// <summary>
    /// Proposes a request on behalf of a client's call. The request is queued fairly under that client's account, and is dropped
    /// if the call is cancelled before its turn.
    /// </summary>
    internal ValueTask<object> ProposeAsync(InternalRaftRequest request, IQueuedCall? call, CancellationToken cancellation) =>
        ProposeAsync(request, call?.CancellationToken ?? cancellation);

    /// <summary>Proposes a request, and reports the outcome to a callback instead of a task.</summary>
    void Propose(InternalRaftRequest request, IProposalCallback proposer, CancellationToken cancellation);

    /// <summary>
    /// Completes when everything that was acknowledged before the call is applied on this member. A read of the local state is
    /// then linearizable.
    /// </summary>
    ValueTask ReadBarrierAsync(CancellationToken cancellation);

    /// <summary>
    /// Like <see cref="ReadBarrierAsync"/>, but the wait also ends if the client's call is cancelled. The result has no meaning;
    /// the method only has the return type of a proposal so that callers can await both in the same way.
    /// </summary>
    internal async ValueTask<object> BeginReadBarrier(IQueuedCall? call, CancellationToken cancellation)
    {
        await ReadBarrierAsync(call?.CancellationToken ?? cancellation).ConfigureAwait(false);
        return this;
    }

    /// <summary>Waits until the log is applied up to an index on this member.</summary>
    Task WaitAppliedAsync(ulong index, CancellationToken cancellation);

    Task<ClusterMember> AddMemberAsync(IReadOnlyList<string> peerUrls, bool isLearner, CancellationToken cancellation);

    Task RemoveMemberAsync(ulong id, CancellationToken cancellation);

    /// <summary>Removes a member, and gives it at most the time <c>notice</c> to send its clients away first.</summary>
    internal Task RemoveMemberAsync(ulong id, TimeSpan notice, CancellationToken cancellation) =>
        RemoveMemberAsync(id, cancellation);

    Task UpdateMemberAsync(ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation);

    /// <summary>Promotes a learner to a voter. A follower forwards the request to the leader, with the caller's token.</summary>
    Task PromoteMemberAsync(ulong id, string? token, CancellationToken cancellation);

    Task MoveLeaderAsync(ulong target, CancellationToken cancellation);

    /// <summary>
    /// Renews a lease on the leader. Returns its TTL in seconds, or 0 if it is unknown or expired (spec 02 §11.2).
    /// </summary>
    Task<long> RenewLeaseAsync(long id, CancellationToken cancellation);

    /// <summary>
    /// Renews a lease on behalf of a client's call. If renewals have to wait for a connection to the leader, callers take turns.
    /// </summary>
    internal Task<long> RenewLeaseAsync(long id, IQueuedCall? call, CancellationToken cancellation) =>
        RenewLeaseAsync(id, cancellation);

    /// <summary>Reads a lease's TTL and keys on the leader (spec 02 §11.4). The response has no header yet.</summary>
    Task<LeaseTimeToLiveResponse> LeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation);

    /// <summary>
    /// Renews a lease if this member is the leader, otherwise throws. It also serves the renewals that followers forward. Returns
    /// the TTL in seconds, or null if the lease is unknown or expired.
    /// </summary>
    Task<long?> RenewLocalLeaseAsync(long id, CancellationToken cancellation);

    /// <summary>
    /// Like <see cref="RenewLocalLeaseAsync"/> for many leases, with a single confirmation by a quorum. Returns their TTLs in
    /// seconds, with 0 for each lease that must be renewed by a request of its own.
    /// </summary>
    internal Task<long[]> RenewLocalLeasesAsync(long[] ids, CancellationToken cancellation) =>
        Task.FromResult(new long[ids.Length]);

    Task<LeaseTimeToLiveResponse> LocalLeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation);

    /// <summary>
    /// Commits everything applied so far to the database, and opens a read transaction that includes it. The caller disposes the
    /// transaction.
    /// </summary>
    Task<Quorate.Storage.Bolt.BoltReadTransaction> SnapshotAsync(CancellationToken cancellation);

    Task DefragmentAsync(CancellationToken cancellation);

    /// <summary>Raises the NOSPACE alarm for this member, unless it is raised already or being raised. Does not wait.</summary>
    void RaiseNoSpace();

    /// <summary>The state of the consensus core. On the leader it includes the progress of each member.</summary>
    Task<Quorate.Raft.RaftStatus> StatusAsync(CancellationToken cancellation);

    /// <summary>Returns a unique request id, in etcd's format (spec 04 §7.3).</summary>
    ulong NextRequestId();
}
