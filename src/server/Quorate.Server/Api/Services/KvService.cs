using System.Diagnostics;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.Metrics;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Applying;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Tenants;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The KV service: keys and values (spec 02 §3 to §6). gRPC and the JSON gateway both pass ranges, puts, deletions and
/// transactions to <c>Begin</c>. Both then encode the key-value pairs of the resulting <see cref="LazyResponse"/> straight from
/// the database's pages. These four methods hide the generated ones, which would need a task and a whole message for each call.
/// </summary>
internal sealed class KvService(ServiceContext services) : KV.KVBase
{
    private readonly Histogram _rangeTimes = services.Member.Options.Metrics.RangeTimes(true);
    private readonly Histogram _failedRangeTimes = services.Member.Options.Metrics.RangeTimes(false);

    public override async Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream,
        ServerCallContext context)
    {
        using Activity? span = RequestSpans.Begin(request, isStreamed: true);
        RequestValidation.Check(request);
        if (request.SortOrder != RangeRequest.Types.SortOrder.None
            && !(request.SortOrder == RangeRequest.Types.SortOrder.Ascend
                && request.SortTarget == RangeRequest.Types.SortTarget.Key))
        {
            throw new RpcException(new Status(StatusCode.Unimplemented, "RangeStream does not support custom sort orders"));
        }

        if ((request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0)
        {
            throw new RpcException(new Status(StatusCode.Unimplemented, "RangeStream does not support revision filters"));
        }

        using var response = (LazyResponse)await FinishAsync(await Range(request, context)).ConfigureAwait(false);

        // The JSON gateway does not serve RangeStream, so the call is always a GrpcCall, and the messages can go straight to its
        // stream.
        await RangeStreamSender.SendAsync((GrpcCall)context, response, services.Member.Options.MaxRequestBytes,
            isWhole: request.Limit < 0).ConfigureAwait(false);
    }

    /// <summary>
    /// Validates a range, a put, a deletion or a transaction, and starts its proposal or, for a linearizable read, its read
    /// barrier. Await the result, and pass it to <see cref="FinishAsync"/>.
    /// </summary>
    public PendingKvRequest Begin(object request, ServerCallContext context) => request switch
    {
        RangeRequest range => Range(range, context),
        PutRequest put => Put(put, context),
        TxnRequest txn => Txn(txn, context),
        _ => DeleteRange((DeleteRangeRequest)request, context),
    };

    /// <summary>
    /// Completes a request whose proposal or read barrier has finished. Returns a protobuf message, or a
    /// <see cref="LazyResponse"/> that is ready to be sent, which the caller must dispose.
    /// </summary>
    public ValueTask<object> FinishAsync(in PendingKvRequest pending) => pending.Work switch
    {
        InternalRaftRequest proposal when pending.Consensus.IsCompletedSuccessfully => RespondAsync(proposal,
            services.Proposals.EndProposal(proposal, pending.Start, pending.Consensus.Result, pending.Context), pending.Context),
        InternalRaftRequest proposal => FinishFailedWriteAsync(proposal, pending),
        RangeRequest range => ReadAsync(range, pending),
        TxnRequest txn => ReadTxnAsync(txn, pending),
        Task<object> write => new(write),
    };

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        var proposal = new InternalRaftRequest { Compaction = request };
        CompactionResponse response =
            await services.Proposals.ProposeAsync<CompactionResponse>(proposal, caller, context).ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    /// <remarks>The permissions of a write are checked when its entry is applied, in <c>RequestApplier.Admit</c>.</remarks>
    private new PendingKvRequest Put(PutRequest request, ServerCallContext context)
    {
        services.Proposals.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request);
        return Propose(new InternalRaftRequest { Put = request, AcceptsLazyResponse = true }, context);
    }

    private new PendingKvRequest DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        RequestValidation.Check(request);
        return Propose(new InternalRaftRequest { DeleteRange = request, AcceptsLazyResponse = true }, context);
    }

    private new PendingKvRequest Txn(TxnRequest request, ServerCallContext context)
    {
        services.Proposals.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request, services.Options.MaxTxnOperations);
        return RequestValidation.IsReadOnly(request)
            ? AskReadIndex(request, RequestValidation.IsSerializable(request), context)
            : Propose(new InternalRaftRequest { Txn = request, AcceptsLazyResponse = true }, context);
    }

    private new PendingKvRequest Range(RangeRequest request, ServerCallContext context)
    {
        RequestValidation.Check(request);
        return AskReadIndex(request, request.Serializable, context);
    }

    private PendingKvRequest AskReadIndex(KvWork read, bool isSerializable, ServerCallContext context) =>
        new(read, context, Stopwatch.GetTimestamp(), isSerializable ? default : services.Reads.BeginReadBarrier(context));

    private PendingKvRequest Propose(InternalRaftRequest proposal, ServerCallContext context)
    {
        ValueTask<AuthInfo?> identifying = services.Identity.IdentifyAsync(context);
        if (!identifying.IsCompleted)
        {
            return new(WriteAsync(proposal, identifying, context), context, Start: 0, Consensus: default);
        }

        AuthInfo? caller = identifying.Result;
        return new(proposal, context, Stopwatch.GetTimestamp(),
            services.Proposals.BeginProposal(proposal, caller, context), caller);
    }

    private async Task<object> WriteAsync(InternalRaftRequest proposal, ValueTask<AuthInfo?> identifying,
        ServerCallContext context)
    {
        AuthInfo? caller = await identifying.ConfigureAwait(false);
        object response = await services.Proposals.ProposeAsync<object>(proposal, caller, context).ConfigureAwait(false);
        return await RespondAsync(proposal, response, context).ConfigureAwait(false);
    }

    /// <summary>
    /// Checks the caller's permissions, and determines the rows and the size of the response to a range, without copying them.
    /// </summary>
    private async ValueTask<object> ReadAsync(RangeRequest request, PendingKvRequest pending)
    {
        long start = pending.Start, readStart = 0;
        try
        {
            AuthInfo? caller = await ReaderAsync(request.Serializable, pending).ConfigureAwait(false);
            services.Member.Auth.CheckRange(caller, request.Key, request.RangeEnd);
            readStart = Stopwatch.GetTimestamp();
            LazyResponse response = await PlanReadAsync(caller, request, pending.Context).ConfigureAwait(false);
            Observe(request, response, readStart);
            services.Times.Ranges.ObserveSince(start);
            return response;
        }
        catch (Exception error)
        {
            if (error is EtcdException && readStart != 0)
            {
                _failedRangeTimes.ObserveSince(readStart);
            }

            services.Times.FailedRanges.ObserveSince(start);
            throw;
        }
    }

    /// <summary>
    /// Identifies the caller of a read, after its read barrier has completed. If the caller were identified before, any change of
    /// users or roles during the wait would make its auth revision outdated, and the read fail.
    /// </summary>
    private ValueTask<AuthInfo?> ReaderAsync(bool isSerializable, in PendingKvRequest pending)
    {
        services.Reads.EndReadBarrier(pending.Consensus);

        // While authentication is off, a serializable read ignores the token. A token that is left over, for example from before
        // a restore, could make IdentifyAsync wait for a read barrier, but a serializable read must work without a quorum.
        return isSerializable && !services.Identity.MustCheck(pending.Context)
            ? default
            : services.Identity.IdentifyAsync(pending.Context);
    }

    private async ValueTask<object> FinishFailedWriteAsync(InternalRaftRequest proposal, PendingKvRequest pending)
    {
        object response = await services.Proposals
            .FinishProposalAsync(proposal, pending.Caller, pending.Start, pending.Consensus, pending.Context)
            .ConfigureAwait(false);
        return await RespondAsync(proposal, response, pending.Context).ConfigureAwait(false);
    }

    /// <param name="response">
    /// What the applier has returned. It is a <see cref="LazyResponse"/> if its key-value pairs are still in the database.
    /// </param>
    private ValueTask<object> RespondAsync(InternalRaftRequest proposal, object response, ServerCallContext context)
    {
        if (response is LazyResponse lazy)
        {
            return PlanWriteAsync(proposal, lazy, context);
        }

        services.FillHeader((Google.Protobuf.IMessage)response);
        return new(response);
    }

    /// <summary>Plans the response to a request that has passed through the log.</summary>
    private async ValueTask<object> PlanWriteAsync(InternalRaftRequest proposal, LazyResponse response, ServerCallContext context)
    {
        ReadRateLimit? limit = proposal.Txn is null ? null : services.Limits.ReadLimitOf(proposal.Header?.Username);
        if (limit is not null && !RequestValidation.MayWrite(proposal.Txn!))
        {
            // Nested transactions pass through the log even if they only read.
            return await PlanWithinAsync(limit, response, context).ConfigureAwait(false);
        }

        await services.Reads.PlanAsync(response, context).ConfigureAwait(false);
        limit?.Admit(response, mayRefuse: false);
        return response;
    }

    private ValueTask<LazyResponse> PlanReadAsync(AuthInfo? caller, object request, ServerCallContext context) =>
        services.Limits.ReadLimitOf(caller?.Username) is { } limit
            ? PlanWithinAsync(limit, BeginRead(caller, request), context)
            : services.Reads.PlanAsync(BeginRead(caller, request), context);

    private async ValueTask<LazyResponse> PlanWithinAsync(ReadRateLimit limit, LazyResponse response, ServerCallContext context)
    {
        try
        {
            return await services.Reads.PlanAsync(response, context, limit).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.LimitExceeded)
        {
            await limit.PaceRefusalAsync().ConfigureAwait(false);
            throw;
        }
    }

    private async ValueTask<object> ReadTxnAsync(TxnRequest request, PendingKvRequest pending)
    {
        long start = pending.Start, readStart;
        LazyResponse response;
        try
        {
            AuthInfo? caller = await ReaderAsync(RequestValidation.IsSerializable(request), pending).ConfigureAwait(false);
            services.Member.Auth.CheckReadOnlyTxn(caller, request);
            readStart = Stopwatch.GetTimestamp();
            response = await PlanReadAsync(caller, request, pending.Context).ConfigureAwait(false);
        }
        catch
        {
            services.Times.FailedReadTxns.ObserveSince(start);
            throw;
        }

        var message = (TxnResponse)response.Message;
        services.Times.ReadTxns.ObserveSince(start);
        services.Member.Options.Metrics.Ranges.Add(message.Responses.Count);
        services.Member.Options.Metrics.Txns.Add(message.Responses.Count > 1 ? 1 : 0);
        if (SlowCallLog.IsSlowRead(services.Member, readStart, out TimeSpan took))
        {
            IEnumerable<string> counts = message.Responses.Select(each => CountText(response, each.ResponseRange));
            SlowCallLog.LogSlowRead(services.Member, "read-only txn ", took, RequestLogText.Of(request),
                $"responses:<{string.Join(' ', counts)}> size:{KvResponseTemplate.SizeOf(response, message)}");
        }

        return response;
    }

    /// <summary>
    /// Begins a read, which fixes its revision, and then verifies that the caller has lost no right since its permissions were
    /// checked. Without that, a revocation between the check and this point would let it see data that was written after the
    /// revocation. Later changes do not matter, however long the read takes, because it shows nothing newer than its revision.
    /// </summary>
    private LazyResponse BeginRead(AuthInfo? caller, object request)
    {
        LazyResponse response = request is RangeRequest range
            ? services.Member.Keyspace.BeginRange(range)
            : services.Member.Keyspace.BeginReadTxn((TxnRequest)request);
        if (!AuthInfo.IsNameless(caller) && caller.Revision != services.Member.Auth.Revision
            && services.Member.Auth.Renew(caller) is null)
        {
            response.Dispose();
            throw EtcdErrors.AuthOldRevision;
        }

        return response;
    }

    private void Observe(RangeRequest request, LazyResponse response, long start)
    {
        services.Member.Options.Metrics.Ranges.Add();
        _rangeTimes.ObserveSince(start);
        if (SlowCallLog.IsSlowRead(services.Member, start, out TimeSpan took))
        {
            var message = (RangeResponse)response.Message;
            SlowCallLog.LogSlowRead(services.Member, "read-only range ", took, RequestLogText.OfCall(request),
                $"{CountText(response, message)} size:{KvResponseTemplate.SizeOf(response, message)}");
        }
    }

    private static string CountText(LazyResponse response, RangeResponse range) =>
        $"range_response_count:{response.RowsOf(range)!.Count}";
}
