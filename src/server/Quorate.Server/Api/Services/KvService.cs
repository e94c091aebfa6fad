using System.Diagnostics;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Applying;
using Quorate.Server.Api.Calls;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The KV service: keys and values (spec 02 §3 to §6). Each request has one method, which gRPC and the JSON gateway both call.
/// Each of them encodes the key-value pairs of a <see cref="LazyResponse"/> straight from the database's pages.
/// </summary>
internal sealed class KvService(ServiceContext services) : KV.KVBase
{
    private readonly Operations.Metrics.Histogram _rangeTimes = services.Member.Options.Metrics.RangeTimes(true);
    private readonly Operations.Metrics.Histogram _failedRangeTimes = services.Member.Options.Metrics.RangeTimes(false);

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

        using LazyResponse response = await ReadAsync(request, context, mayLearn: false).ConfigureAwait(false);
        using var client = new SlowClient(context.CancellationToken);
        response.Read.Failed += client.End;
        (context as ClientCall)?.Progressed += response.Read.Touch;
        var chunks = new RangeChunks(response, services.Member.Options.MaxRequestBytes);
        await client.SendAsync(chunks.SendAsync(responseStream, isWhole: request.Limit < 0, client.Token)).ConfigureAwait(false);
    }

    /// <summary>
    /// Handles a range, a put, a deletion or a transaction. The result is that of a <see cref="WriteHandler{T}"/>.
    /// </summary>
    public async Task<object> AnswerAsync(object request, ServerCallContext context) => request switch
    {
        RangeRequest range => await ReadAsync(range, context).ConfigureAwait(false),
        PutRequest put => await Put(put, context, callback: null)!.ConfigureAwait(false),
        TxnRequest txn => await Txn(txn, context, callback: null)!.ConfigureAwait(false),
        _ => await DeleteRange((DeleteRangeRequest)request, context, callback: null)!.ConfigureAwait(false),
    };

    /// <inheritdoc cref="WriteHandler{TRequest}"/>
    public Task<object>? Put(PutRequest request, ServerCallContext context, WriteCallback? callback)
    {
        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request);
        return Propose(new InternalRaftRequest { Put = request, AcceptsLazyResponse = true }, context, callback);
    }

    /// <inheritdoc cref="WriteHandler{TRequest}"/>
    public Task<object>? DeleteRange(DeleteRangeRequest request, ServerCallContext context, WriteCallback? callback)
    {
        services.CheckCall(context);
        RequestValidation.Check(request);
        return Propose(new InternalRaftRequest { DeleteRange = request, AcceptsLazyResponse = true }, context, callback);
    }

    /// <inheritdoc cref="WriteHandler{TRequest}"/>
    public Task<object>? Txn(TxnRequest request, ServerCallContext context, WriteCallback? callback)
    {
        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request, services.Options.MaxTxnOperations);
        return RequestValidation.IsReadOnly(request)
            ? ReadTxnAsync(request, context)
            : Propose(new InternalRaftRequest { Txn = request, AcceptsLazyResponse = true }, context, callback);
    }

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        services.Member.Auth.CheckAdmin(caller);
        var proposal = new InternalRaftRequest { Compaction = request };
        CompactionResponse response =
            await services.ProposeAsync<CompactionResponse>(proposal, caller, context).ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    /// <summary>Checks the caller's permissions and plans the response to a range. The caller disposes it.</summary>
    public async ValueTask<LazyResponse> ReadAsync(RangeRequest request, ServerCallContext context, bool mayLearn = true)
    {
        services.CheckCall(context, learnerMay: mayLearn && request.Serializable);
        RequestValidation.Check(request);
        long start = Stopwatch.GetTimestamp(), readStart = 0;
        try
        {
            AuthInfo? caller = await ReaderAsync(request.Serializable, context).ConfigureAwait(false);
            services.Member.Auth.CheckRange(caller, request.Key, request.RangeEnd);
            readStart = Stopwatch.GetTimestamp();
            LazyResponse response = await services.PlanAsync(BeginRead(caller, request), context).ConfigureAwait(false);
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
    /// Waits until the member may serve a read, and only then identifies the caller. In the other order, any change of users or
    /// roles during the wait would make the read fail.
    /// </summary>
    private async ValueTask<AuthInfo?> ReaderAsync(bool isSerializable, ServerCallContext context)
    {
        if (!isSerializable)
        {
            await services.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
        }
        else if (!services.Member.Auth.IsEnabled)
        {
            // The read may be stale, so it must not need a quorum for a token that is left over, for example from a restore.
            return null;
        }

        return await services.CallerAsync(context).ConfigureAwait(false);
    }

    /// <summary>Proposes a checked write. Returns null if the callback will receive the outcome.</summary>
    private Task<object>? Propose(InternalRaftRequest proposal, ServerCallContext context, WriteCallback? callback)
    {
        if (callback is null || MayWaitBeforeProposing(proposal, context))
        {
            return ProposeAsync(proposal, context);
        }

        callback.Propose(proposal);
        return null;
    }

    /// <summary>Authenticating the caller, and checking limits and the <see cref="ProposalRules"/>, may all wait.</summary>
    private bool MayWaitBeforeProposing(InternalRaftRequest proposal, ServerCallContext context) =>
        services.Member.Auth.IsEnabled || services.Limits.Exist || services.Member.MayLackLogin(CallMetadata.TokenOf(context))
            || ProposalRules.MustCheck(services.Member, proposal);

    private async Task<object> ProposeAsync(InternalRaftRequest proposal, ServerCallContext context)
    {
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        object response = await services.ProposeAsync<object>(proposal, caller, context).ConfigureAwait(false);
        if (response is LazyResponse lazy)
        {
            return await services.PlanAsync(lazy, context).ConfigureAwait(false);
        }

        services.FillHeader((Google.Protobuf.IMessage)response);
        return response;
    }

    private async Task<object> ReadTxnAsync(TxnRequest request, ServerCallContext context)
    {
        long start = Stopwatch.GetTimestamp(), readStart;
        LazyResponse response;
        try
        {
            AuthInfo? caller = await ReaderAsync(RequestValidation.IsSerializable(request), context).ConfigureAwait(false);
            services.Member.Auth.CheckTxn(caller, request, static _ => []);
            readStart = Stopwatch.GetTimestamp();
            response = await services.PlanAsync(BeginRead(caller, request), context).ConfigureAwait(false);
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
            SlowCallLog.LogSlowRead(services.Member, "read-only txn ", took, RequestText.Of(request),
                $"responses:<{string.Join(' ', counts)}> size:{ResponseOutline.SizeOf(response, message)}");
        }

        return response;
    }

    /// <summary>
    /// Fixes the revision of a read. The permissions that were checked before must still be those of that revision. Changes that
    /// come later do not matter, however long the read takes.
    /// </summary>
    private LazyResponse BeginRead(AuthInfo? caller, object request)
    {
        LazyResponse response = request is RangeRequest range
            ? services.Member.Keyspace.BeginRange(range)
            : services.Member.Keyspace.BeginReadTxn((TxnRequest)request);
        if (IsOutdated(caller))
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
            SlowCallLog.LogSlowRead(services.Member, "read-only range ", took, RequestText.OfCall(request),
                $"{CountText(response, message)} size:{ResponseOutline.SizeOf(response, message)}");
        }
    }

    private static string CountText(LazyResponse response, RangeResponse range) =>
        $"range_response_count:{response.RowsOf(range)!.Count}";

    /// <summary>Whether users or roles have changed since the caller was authenticated.</summary>
    private bool IsOutdated(AuthInfo? caller) => caller is not null && caller.Revision != services.Member.Auth.Revision;
}
