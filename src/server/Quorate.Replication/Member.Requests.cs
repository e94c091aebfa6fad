using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.Text;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Queues;
using Quorate.Storage.Bolt;

namespace Quorate.Server.Replication;

/// <summary>Proposals and reads.</summary>
public sealed partial class Member
{
    /// <summary>Number of committed entries that may wait to be applied before requests are refused.</summary>
    private const ulong MaxGap = 5000;
    private const ulong MaxPriorityGap = 10_000;

    /// <summary>
    /// Limit on waiting requests of this member's callers. It is far more than clients send before they wait for an answer.
    /// </summary>
    private const int MaxPending = 200_000;

    /// <summary>
    /// How long the leader waits for the applier in requests that cannot wait longer, such as the renewal of a lease.
    /// </summary>
    private static readonly TimeSpan s_applyLimit = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Callers must not continue on the threads of the loops. Without threads, they can only continue on the current one.
    /// </summary>
    private TaskCreationOptions ContinuationOptions => Options.HasThreads ? TaskCreationOptions.RunContinuationsAsynchronously
        : TaskCreationOptions.None;

    /// <summary>
    /// Whether the member is stopping, or was removed and only answers its peers. Clients should then use another member.
    /// </summary>
    private bool IsLeaving => Volatile.Read(ref _isEnding) != 0 || Volatile.Read(ref _isRemoved) != 0;

    public ulong NextRequestId() => _ids.Next();

    public ValueTask<object> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        _rules.MustCheck(request) ? ProposeIfAllowedAsync(request, cancellation) : ProposeInTermAsync(request, 0, cancellation);

    private async ValueTask<object> ProposeIfAllowedAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        await _rules.CheckAsync(request, ReadBarrierAsync, cancellation).ConfigureAwait(false) is { } refusal
            ? throw refusal
            : await ProposeInTermAsync(request, 0, cancellation).ConfigureAwait(false);

    /// <summary>
    /// Proposes a request that is valid only while this member leads in the given term; 0 means any term. After a change of
    /// leader it must not be forwarded, because the new leader makes its own decision.
    /// </summary>
    internal ValueTask<object> ProposeInTermAsync(InternalRaftRequest request, ulong term, CancellationToken cancellation) =>
        Propose(request, term, null, cancellation);

    public void Propose(InternalRaftRequest request, IProposalCallback proposer, CancellationToken cancellation) =>
        _ = Propose(request, 0, proposer, cancellation);

    private ValueTask<object> Propose(InternalRaftRequest request, ulong term, IProposalCallback? proposer,
        CancellationToken cancellation)
    {
        ulong limit = Options.PriorityRequest && request.LeaseRevoke is not null ? MaxPriorityGap : MaxGap;
        if (_state.Committed > _waiters.Applied + limit || _table.Count >= MaxPending
            || _table.Bytes >= Options.MaxEntryBytes / 2)
        {
            throw EtcdErrors.TooManyRequests;
        }

        if (request is { Put: null, Txn: null } ? ForeignText.IsIn(request) : ForeignText.IsIn(request.Header?.Username))
        {
            // Members of etcd would take the substitutes for another name, and 3.7 cannot read the original.
            throw new EtcdException(StatusCode.InvalidArgument, "etcdserver: the name of a user or role is not valid UTF-8");
        }

        ulong id = _ids.Next();
        RequestHeader header = request.Header ??= new RequestHeader();
        header.ID = id;
        int size = request.CalculateSize();
        if (size > Options.MaxRequestBytes)
        {
            throw EtcdErrors.RequestIsTooLarge;
        }

        Memory<byte> data = EntryMemory.Allocate(size);
        request.WriteTo(data.Span);
        return Propose(id, request, data, EntryType.Normal, cancellation, term, proposer);
    }

    public ValueTask ReadBarrierAsync(CancellationToken cancellation) => ReadBarrierAsync(null, cancellation);

    private ValueTask ReadBarrierAsync(TimeSpan? applyLimit, CancellationToken cancellation)
    {
        if (_state.CanReadLocally)
        {
            return ValueTask.CompletedTask;
        }

        if (IsLeaving)
        {
            throw EtcdErrors.ServerStopped;
        }

        var read = new PendingRead { Started = _time.GetTimestamp(), Cancellation = cancellation, ApplyLimit = applyLimit };
        _loop.Reads.Add(read);
        _loop.Wake();
        FailIfEnded(read);
        return read.Done;
    }

    public Task WaitAppliedAsync(ulong index, CancellationToken cancellation) => WaitAppliedAsync(index, null, cancellation);

    private Task WaitAppliedAsync(ulong index, TimeSpan? limit, CancellationToken cancellation)
    {
        if (_waiters.Applied >= index)
        {
            return Task.CompletedTask;
        }

        long now = _time.GetTimestamp();
        var read = new PendingRead { Started = now, Confirmed = now, Cancellation = cancellation, ApplyLimit = limit };
        _waiters.Add(index, [read]);
        FailIfEnded(read);
        return read.Done.AsTask();
    }

    /// <summary>
    /// Waits until everything committed so far is applied. Throws <see cref="EtcdErrors.TimedOutWaitingForApply"/> after one
    /// second.
    /// </summary>
    public Task CatchUpAsync(CancellationToken cancellation) => WaitAppliedAsync(CommittedIndex, s_applyLimit, cancellation);

    public async Task<BoltReadTransaction> SnapshotAsync(CancellationToken cancellation)
    {
        var taken = new TaskCompletionSource<BoltReadTransaction>(ContinuationOptions);
        _applier.Capture(captured =>
        {
            BoltReadTransaction copy = captured.Database();
            if (!taken.TrySetResult(copy))
            {
                copy.Dispose();
            }
        });
        using CancellationTokenRegistration canceled = cancellation.Register(() => taken.TrySetCanceled(cancellation));
        using CancellationTokenRegistration ended = _ending.Token.Register(() => taken.TrySetException(EtcdErrors.ServerStopped));
        return await taken.Task.ConfigureAwait(false);
    }

    public async Task DefragmentAsync(CancellationToken cancellation)
    {
        long start = Options.Time.GetTimestamp(), size = Backend.Size, inUse = Backend.SizeInUse;
        _log.Info("defragmenting", ("path", Backend.Path), ("current-db-size-bytes", size),
            ("current-db-size", ByteSize.Format(size)),
            ("current-db-size-in-use-bytes", inUse), ("current-db-size-in-use", ByteSize.Format(inUse)));
        Task all = _committer.DefragmentAsync();
        using CancellationTokenRegistration ended = _ending.Token.Register(_committer.GiveUpDefragmentation);
        await all.WaitAsync(cancellation).ConfigureAwait(false);
        _log.Info("finished defragmenting directory", ("path", Backend.Path),
            ("current-db-size-bytes-diff", Backend.Size - size), ("current-db-size-bytes", Backend.Size),
                ("current-db-size", ByteSize.Format(Backend.Size)),
            ("current-db-size-in-use-bytes-diff", Backend.SizeInUse - inUse), ("current-db-size-in-use-bytes", Backend.SizeInUse),
            ("current-db-size-in-use", ByteSize.Format(Backend.SizeInUse)), ("took", Options.Time.GetElapsedTime(start)));
    }

    /// <summary>Proposes an entry that is not a v3 request.</summary>
    internal ValueTask<object> ProposeRaw(ulong id, byte[] data, CancellationToken cancellation) =>
        Propose(id, null, data, EntryType.Normal, cancellation);

    private ValueTask<object> Propose(ulong id, InternalRaftRequest? request, ReadOnlyMemory<byte> data, EntryType type,
        CancellationToken cancellation, ulong onlyInTerm = 0, IProposalCallback? proposer = null)
    {
        var proposal = new PendingProposal
        {
            Id = id,
            Request = request,
            Data = data,
            Type = type,
            OnlyInTerm = onlyInTerm,
            Proposer = proposer,
            Started = _time.GetTimestamp(),
            Cancellation = cancellation,
        };
        if (IsLeaving)
        {
            throw EtcdErrors.ServerStopped;
        }

        _table.Add(proposal);
        _loop.Propose(proposal);
        if (Volatile.Read(ref _isEnding) != 0 && _table.Remove(proposal))
        {
            // The loop may have ended before it saw the proposal.
            FailIfEnded(proposal);
        }

        return proposal.Result;
    }

    private void FailIfEnded(PendingCall pending)
    {
        if (Volatile.Read(ref _isEnding) != 0 && pending.TryFinish(null, EtcdErrors.ServerStopped))
        {
            pending.Release();
        }
    }
}
