using Google.Protobuf;
using Quorate.Auth.Errors;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Queues;

namespace Quorate.Replication.Requests;

/// <summary>
/// Turns requests into log entries and queues them for the member loop, unless one of the <see cref="WriteRefusals"/> applies.
/// Any thread may use it.
/// </summary>
internal sealed class Proposer(MemberContext local, RequestIds ids, ProposalAdmissionCheck rules, ReadBarrier reads,
    ReplicatedState stores)
{
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private readonly MemberLifetime _lifetime = local.Lifetime;
    private readonly ProposalTable _table = local.Queues.Proposals;
    private readonly Inbox _inbox = local.Inbox;
    private readonly LargeWriteThrottle _largeWrites = new(local.Options.Heap, local.Options.Time);

    public WriteRefusals Refusals => field ??= new(local, stores, rules, reads, _largeWrites);

    private int Peers => local.Cluster.Members.Count - 1;

    public ulong NextRequestId() => ids.Next();

    public ValueTask<object> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation,
        IQueuedCall? call = null) =>
        rules.MustCheck(request)
            ? ProposeIfAllowedAsync(request, call, call?.CancellationToken ?? cancellation)
            : Propose(request, call, cancellation);

    /// <summary>Proposes without checking the <see cref="ProposalAdmissionCheck"/>.</summary>
    public ValueTask<object> Propose(InternalRaftRequest request, IQueuedCall? call, CancellationToken cancellation) =>
        Propose(request, null, 0, call, cancellation);

    /// <summary>
    /// Proposes already encoded data, such as the v2 request with which a member publishes its name in a cluster of etcd 3.4.
    /// </summary>
    public ValueTask<object> ProposeRaw(ulong id, byte[] data, CancellationToken cancellation) =>
        ProposeRaw(id, data, EntryType.Normal, cancellation);

    /// <param name="holds">
    /// If not null, the change is proposed only if this member is the leader and the function still returns true at that moment.
    /// </param>
    public async Task ProposeChangeAsync(ConfChangeType type, ulong target, ReadOnlyMemory<byte> context,
        CancellationToken cancellation, Func<bool>? holds = null)
    {
        ulong id = ids.Next();
        byte[] change = RaftWire.Encode(new ConfChange(id, type, target, context));
        await ProposeRaw(id, change, EntryType.ConfChange, cancellation, holds).ConfigureAwait(false);
    }

    /// <summary>
    /// Proposes a request of the member itself. Returns false if it fails. An <c>EtcdException</c> is logged, unless it is
    /// about an unknown lease or the member is ending.
    /// </summary>
    /// <param name="onlyInTerm">
    /// If not 0, the request is valid only while this member leads in this term. After a change of leader it is not forwarded,
    /// because the new leader makes its own decision.
    /// </param>
    public async Task<bool> TryProposeAsync(InternalRaftRequest request, ulong onlyInTerm = 0)
    {
        try
        {
            ProposalQueueClass kind = request.LeaseRevoke is null ? ProposalQueueClass.Own : ProposalQueueClass.Expiry;
            using IDisposable? space = await rules.ClaimSpaceAsync(request).ConfigureAwait(false);
            object response = await Propose(request, kind, onlyInTerm, null, local.Ending).ConfigureAwait(false);
            if (response is LeaseRevokeResponse revoked)
            {
                local.LeaseExpired?.Invoke(request.LeaseRevoke!, revoked);
            }

            return true;
        }
        catch (Exception error) when (error is EtcdException or AuthException or OperationCanceledException)
        {
            if (error is EtcdException { Kind: not EtcdErrorKind.LeaseNotFound } && !local.Ending.IsCancellationRequested)
            {
                _log.Warn("failed to propose", _log.Local, ("error", error.Message),
                    ("remedy", (error as EtcdException)?.Advice ?? ""));
            }

            return false;
        }
    }

    private async ValueTask<object> ProposeIfAllowedAsync(InternalRaftRequest request, IQueuedCall? call,
        CancellationToken cancellation)
    {
        using IDisposable? space = await Refusals.CheckEffectsAsync(request, cancellation).ConfigureAwait(false);
        return await Propose(request, call, cancellation).ConfigureAwait(false);
    }

    /// <param name="kind">
    /// The kind of a proposal that the member makes by itself; null to derive the kind from the request.
    /// </param>
    private ValueTask<object> Propose(InternalRaftRequest request, ProposalQueueClass? kind, ulong onlyInTerm, IQueuedCall? call,
        CancellationToken cancellation, bool hasPassedThrottle = false)
    {
        Refusals.CheckMember(request, isOwn: kind is not null);
        ulong id = ids.Next();
        RequestHeader header = request.Header ??= new RequestHeader();
        header.ID = id;
        int size = Refusals.CheckEntry(request, isOwn: kind is not null);
        if (size > LargeWriteThrottle.SmallSize && kind is null && !hasPassedThrottle && _largeWrites.AppliesTo(size, Peers))
        {
            return ProposeThrottledAsync(request, size, call, call?.CancellationToken ?? cancellation);
        }

        Memory<byte> data = EntryAllocator.Allocate(size);
        request.WriteTo(data.Span);
        long cost = EntryCostEstimator.Of(size, KeysOf(request));
        return Enqueue(new PendingProposal
        {
            Id = id,
            Request = request,
            Data = data,
            Cost = cost,
            Kind = kind ?? EntryCostEstimator.KindOf(request, cost),
            OnlyInTerm = onlyInTerm,
            Call = call,
            Started = _time.GetTimestamp(),
            Cancellation = cancellation,
        });
    }

    private ValueTask<object> ProposeThrottledAsync(InternalRaftRequest request, int size, IQueuedCall? call,
        CancellationToken cancellation) =>
        _largeWrites.ProposeAsync(size, Peers, () => Propose(request, null, 0, call, cancellation, hasPassedThrottle: true),
            _options.RequestTimeout, cancellation);

    private int KeysOf(InternalRaftRequest request) => request switch
    {
        { Txn: { } txn } => EntryCostEstimator.KeysOf(txn),
        { LeaseRevoke: { } revoke } => stores.Leases.MeasureKeys(revoke.ID).Count,
        _ => 0,
    };

    private ValueTask<object> ProposeRaw(ulong id, byte[] data, EntryType type, CancellationToken cancellation,
        Func<bool>? holds = null) =>
        Enqueue(new PendingProposal
        {
            Id = id,
            Data = data,
            Type = type,
            Holds = holds,
            Cost = EntryCostEstimator.Of(data.Length),
            Kind = ProposalQueueClass.Own,
            Started = _time.GetTimestamp(),
            Cancellation = cancellation,
        });

    private ValueTask<object> Enqueue(PendingProposal proposal)
    {
        if (_lifetime.IsLeaving)
        {
            throw EtcdErrors.ServerStopped;
        }

        _table.Add(proposal);
        _inbox.Propose(proposal);
        if (_lifetime.IsEnding && _table.Remove(proposal))
        {
            _lifetime.FailIfEnded(proposal);
        }

        return proposal.Result;
    }
}
