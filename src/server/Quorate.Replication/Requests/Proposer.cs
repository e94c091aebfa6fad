using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Loop;
using Quorate.Replication.Queues;
using Quorate.Server.Replication;

namespace Quorate.Replication.Requests;

/// <summary>
/// Turns requests into log entries and queues them for the member loop, unless the member is overloaded or stopping. Any thread
/// may use it.
/// </summary>
internal sealed class Proposer(MemberContext local, RequestIds ids, ProposalRules rules, ReadBarrier reads)
{
    /// <summary>Number of committed entries that may wait to be applied before requests are refused.</summary>
    private const ulong MaxGap = 5000;

    /// <summary>Replaces <see cref="MaxGap"/> for revocations of leases, if they have priority.</summary>
    private const ulong MaxPriorityGap = 10_000;

    /// <summary>
    /// Limit on waiting requests of this member's callers. It is far more than clients send before they wait for an answer.
    /// </summary>
    private const int MaxPending = 200_000;

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLog _log = local.Log;
    private readonly MemberState _state = local.State;
    private readonly MemberLifetime _lifetime = local.Lifetime;
    private readonly ProposalTable _table = local.Queues.Proposals;
    private readonly AppliedWaiters _waiters = local.Queues.Waiters;
    private readonly Inbox _inbox = local.Inbox;

    public ulong NextRequestId() => ids.Next();

    public ValueTask<object> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        rules.MustCheck(request) ? ProposeIfAllowedAsync(request, cancellation) : Propose(request, 0, null, cancellation);

    public void Propose(InternalRaftRequest request, IProposalCallback callback, CancellationToken cancellation) =>
        _ = Propose(request, 0, callback, cancellation);

    /// <summary>Proposes an entry that is not a v3 request.</summary>
    public ValueTask<object> ProposeRaw(ulong id, byte[] data, CancellationToken cancellation) =>
        Propose(id, null, data, EntryType.Normal, cancellation);

    public async Task ProposeChangeAsync(ConfChangeType type, ulong target, ReadOnlyMemory<byte> context,
        CancellationToken cancellation)
    {
        ulong id = ids.Next();
        await Propose(id, null, RaftWire.Encode(new ConfChange(id, type, target, context)), EntryType.ConfChange, cancellation)
            .ConfigureAwait(false);
    }

    /// <summary>Proposes a request of the member itself. A failure is only logged: the caller tries again.</summary>
    /// <param name="onlyInTerm">
    /// If not 0, the request is valid only while this member leads in this term. After a change of leader it is not forwarded,
    /// because the new leader makes its own decision.
    /// </param>
    public async Task TryProposeAsync(InternalRaftRequest request, ulong onlyInTerm = 0)
    {
        try
        {
            await Propose(request, onlyInTerm, null, local.Ending).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or AuthException or OperationCanceledException)
        {
            if (error is EtcdException { Kind: not EtcdErrorKind.LeaseNotFound } && !local.Ending.IsCancellationRequested)
            {
                _log.Warn("failed to propose", _log.Local, ("error", error.Message));
            }
        }
    }

    private async ValueTask<object> ProposeIfAllowedAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        await rules.CheckAsync(request, reads.WaitAsync, cancellation).ConfigureAwait(false) is { } refusal
            ? throw refusal
            : await Propose(request, 0, null, cancellation).ConfigureAwait(false);

    private ValueTask<object> Propose(InternalRaftRequest request, ulong term, IProposalCallback? callback,
        CancellationToken cancellation)
    {
        ulong limit = _options.PriorityRequest && request.LeaseRevoke is not null ? MaxPriorityGap : MaxGap;
        if (_state.Committed > _waiters.Applied + limit || _table.Count >= MaxPending
            || _table.Bytes >= _options.MaxEntryBytes / 2)
        {
            throw EtcdErrors.TooManyRequests;
        }

        if (request is { Put: null, Txn: null } ? ForeignText.IsIn(request) : ForeignText.IsIn(request.Header?.Username))
        {
            // Members of etcd would take the substitutes for another name, and 3.7 cannot read the original.
            throw new EtcdException(StatusCode.InvalidArgument, "etcdserver: the name of a user or role is not valid UTF-8");
        }

        ulong id = ids.Next();
        RequestHeader header = request.Header ??= new RequestHeader();
        header.ID = id;
        int size = request.CalculateSize();
        if (size > _options.MaxRequestBytes)
        {
            throw EtcdErrors.RequestIsTooLarge;
        }

        Memory<byte> data = EntryMemory.Allocate(size);
        request.WriteTo(data.Span);
        return Propose(id, request, data, EntryType.Normal, cancellation, term, callback);
    }

    private ValueTask<object> Propose(ulong id, InternalRaftRequest? request, ReadOnlyMemory<byte> data, EntryType type,
        CancellationToken cancellation, ulong onlyInTerm = 0, IProposalCallback? callback = null)
    {
        var proposal = new PendingProposal
        {
            Id = id,
            Request = request,
            Data = data,
            Type = type,
            OnlyInTerm = onlyInTerm,
            Proposer = callback,
            Started = _time.GetTimestamp(),
            Cancellation = cancellation,
        };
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
