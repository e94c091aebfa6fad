using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Http2;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Server.Api.Calls;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The KV service: keys and values (spec 02 §3 to §6). Each request has one method, which gRPC and the JSON gateway both call.
/// For Range it is <see cref="ReadAsync"/>, because each of them encodes the rows straight from the database's pages.
/// </summary>
internal sealed class KvService(ServiceContext services) : KV.KVBase
{
    private const int FirstChunk = 10;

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

        using RangeResult result = await ReadAsync(request, context, mayLearn: false).ConfigureAwait(false);
        using var client = new SlowClient(context.CancellationToken);
        using IDisposable sending = result.SendSlowly(services.Member.Keyspace.SlowReads, client.End);
        int chunk = request.Limit < 0 ? int.MaxValue : FirstChunk;
        for (bool isLast = false; !isLast;)
        {
            RangeResponse response = NextChunk(result, chunk, out long size, out isLast);
            await client.SendAsync(responseStream.WriteAsync(new RangeStreamResponse { RangeResponse = response }, client.Token))
                .ConfigureAwait(false);
            int limit = services.Member.Options.MaxRequestBytes;
            if (size < limit / 2)
            {
                chunk = Math.Max(chunk, chunk * 2);
            }
            else if (size > limit * 2)
            {
                chunk = Math.Max(chunk / 2, 1);
            }
        }
    }

    private RangeResponse NextChunk(RangeResult result, int most, out long size, out bool isLast)
    {
        var response = new RangeResponse();
        lock (result.Rows)
        {
            size = 0;
            for (int end = (int)Math.Min((long)result.Next + most, result.Rows.Count); result.Next < end; result.Next++)
            {
                Protocol.KeyValues.KeyValue pair = Protocol.KeyValues.KeyValue.Parser.ParseFrom(result.Rows[result.Next].Span);
                if (result.KeysOnly)
                {
                    pair.Value = ByteString.Empty;
                }

                size += result.Rows[result.Next].Length;
                response.Kvs.Add(pair);
            }

            result.Sent += size;
            isLast = result.Next == result.Rows.Count;
        }

        if (isLast)
        {
            response.Header = services.Header(result.Revision);
            response.Count = result.Count;
            response.More = result.More;
        }

        return response;
    }

    public override Task<PutResponse> Put(PutRequest request, ServerCallContext context) =>
        Put(request, context, callback: null)!;

    public override Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context) =>
        DeleteRange(request, context, callback: null)!;

    public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context) =>
        Txn(request, context, callback: null)!;

    /// <inheritdoc cref="WriteHandler{TRequest, TResponse}"/>
    public Task<PutResponse>? Put(PutRequest request, ServerCallContext context, WriteCallback? callback)
    {
        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request);
        return Propose<PutResponse>(new InternalRaftRequest { Put = request }, context, callback);
    }

    /// <inheritdoc cref="WriteHandler{TRequest, TResponse}"/>
    public Task<DeleteRangeResponse>? DeleteRange(DeleteRangeRequest request, ServerCallContext context, WriteCallback? callback)
    {
        services.CheckCall(context);
        RequestValidation.Check(request);
        return Propose<DeleteRangeResponse>(new InternalRaftRequest { DeleteRange = request }, context, callback);
    }

    /// <inheritdoc cref="WriteHandler{TRequest, TResponse}"/>
    public Task<TxnResponse>? Txn(TxnRequest request, ServerCallContext context, WriteCallback? callback)
    {
        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request, services.Options.MaxTxnOperations);
        return RequestValidation.IsReadOnly(request)
            ? ReadTxnAsync(request, context)
            : Propose<TxnResponse>(new InternalRaftRequest { Txn = request }, context, callback);
    }

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        services.Member.Auth.CheckAdmin(caller);
        var proposal = new InternalRaftRequest { Compaction = request };
        CompactionResponse response =
            await services.ProposeAsync<CompactionResponse>(proposal, caller, context.CancellationToken).ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    /// <summary>Checks the caller's permissions and reads a range. The caller disposes the result.</summary>
    public async ValueTask<RangeResult> ReadAsync(RangeRequest request, ServerCallContext context, bool mayLearn = true)
    {
        services.CheckCall(context, learnerMay: mayLearn && request.Serializable);
        RequestValidation.Check(request);
        long start = Stopwatch.GetTimestamp();
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        if (!request.Serializable)
        {
            ValueTask barrier = services.ReadBarrierAsync(context.CancellationToken);
            if (!barrier.IsCompletedSuccessfully)
            {
                await barrier.ConfigureAwait(false);
                if (!request.RangeEnd.IsEmpty)
                {
                    // Other callers wait for this thread to complete their reads, and reading a list may take long.
                    await CallQueue.EnterAsync();
                }
            }
        }

        services.Member.Auth.CheckRange(caller, request.Key, request.RangeEnd);
        RangeResult result = Read(request);
        services.Times.Ranges.ObserveSince(start);
        if (IsOutdated(caller))
        {
            result.Dispose();
            throw EtcdErrors.AuthOldRevision;
        }

        return result;
    }

    /// <summary>Proposes a checked write. Returns null if the callback will receive the outcome.</summary>
    private Task<TResponse>? Propose<TResponse>(InternalRaftRequest proposal, ServerCallContext context, WriteCallback? callback)
        where TResponse : class, IMessage
    {
        if (callback is null || MayWaitBeforeProposing(proposal))
        {
            return ProposeAsync<TResponse>(proposal, context);
        }

        callback.Propose(proposal);
        return null;
    }

    /// <summary>Authenticating the caller and checking the <see cref="ProposalRules"/> may both wait for the log.</summary>
    private bool MayWaitBeforeProposing(InternalRaftRequest proposal) =>
        services.Member.Auth.IsEnabled || (proposal.Txn is { } txn && ProposalRules.MustCheck(services.Member, txn));

    private async Task<TResponse> ProposeAsync<TResponse>(InternalRaftRequest proposal, ServerCallContext context)
        where TResponse : class, IMessage
    {
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        TResponse response =
            await services.ProposeAsync<TResponse>(proposal, caller, context.CancellationToken).ConfigureAwait(false);
        services.FillHeader(response);
        return response;
    }

    private async Task<TxnResponse> ReadTxnAsync(TxnRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        if (!RequestValidation.IsSerializable(request))
        {
            await services.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
        }

        services.Member.Auth.CheckTxn(caller, request, static _ => []);
        long start = Stopwatch.GetTimestamp();
        TxnResponse response = services.Member.Keyspace.ReadTxn(request);
        services.Times.ReadTxns.ObserveSince(start);
        services.Member.Options.Metrics.Ranges.Add(response.Responses.Count);
        services.Member.Options.Metrics.Txns.Add(response.Responses.Count > 1 ? 1 : 0);
        if (services.IsSlowRead(start, out TimeSpan took))
        {
            services.LogSlowRead("read-only txn ", took, RequestText.Of(request), Describe(response));
        }

        if (IsOutdated(caller))
        {
            throw EtcdErrors.AuthOldRevision;
        }

        services.Fill(response.Header);
        return response;
    }

    private RangeResult Read(RangeRequest request)
    {
        long start = Stopwatch.GetTimestamp();
        try
        {
            RangeResult result = services.Member.Keyspace.Range(request);
            services.Member.Options.Metrics.Ranges.Add();
            _rangeTimes.ObserveSince(start);
            services.HotPrefixes?.CountRead(request.Key.Span,
                result.Rows.Count == 0 ? 0 : result.Rows.Count * (long)result.Rows[0].Length);
            if (services.IsSlowRead(start, out TimeSpan took))
            {
                services.LogSlowRead("read-only range ", took, RequestText.OfCall(request),
                    $"range_response_count:{result.Rows.Count} size:{new RangeBody(result, services.Member).MessageSize}");
            }

            return result;
        }
        catch (EtcdException)
        {
            _failedRangeTimes.ObserveSince(start);
            throw;
        }
    }

    private static string Describe(TxnResponse response)
    {
        IEnumerable<string> counts = response.Responses.Select(each => $"range_response_count:{each.ResponseRange.Kvs.Count}");
        return $"responses:<{string.Join(' ', counts)}> size:{response.CalculateSize()}";
    }

    /// <summary>Whether users or roles have changed since the caller was authenticated.</summary>
    private bool IsOutdated(AuthInfo? caller) => caller is not null && caller.Revision != services.Member.Auth.Revision;
}
