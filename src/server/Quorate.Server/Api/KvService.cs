using System.Diagnostics;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Http2;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Server.Replication;

namespace Quorate.Server.Api;

/// <summary>The KV service: keys and values (spec 02 §3 to §6).</summary>
internal sealed class KvService(ServiceContext services) : KV.KVBase
{
    private const int FirstChunk = 10;

    private readonly Operations.Metrics.Histogram _rangeTimes = services.Member.Options.Metrics.RangeTimes(true);
    private readonly Operations.Metrics.Histogram _failedRangeTimes = services.Member.Options.Metrics.RangeTimes(false);

    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        using RangeResult result = await ReadAsync(request, context).ConfigureAwait(false);
        RangeResponse response = result.ToResponse();
        services.Fill(response.Header);
        return response;
    }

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
            chunk = size < limit / 2 ? Math.Max(chunk, chunk * 2) : size > limit * 2 ? Math.Max(chunk / 2, 1) : chunk;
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
                    pair.Value = Google.Protobuf.ByteString.Empty;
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

    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        PutResponse response = await services.ProposeAsync<PutResponse>(new InternalRaftRequest { Put = request }, caller,
            context.CancellationToken)
            .ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    /// <summary>Checks a put. Returns null if the caller has to be authenticated first, which the normal handler does.</summary>
    public InternalRaftRequest? Prepare(PutRequest request, ServerCallContext context)
    {
        if (services.Member.Auth.IsEnabled)
        {
            return null;
        }

        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request);
        return new InternalRaftRequest { Put = request };
    }

    /// <summary>
    /// Checks a transaction. Returns null if it only reads or needs further checks, which the normal handler makes.
    /// </summary>
    public InternalRaftRequest? Prepare(TxnRequest request, ServerCallContext context)
    {
        if (services.Member.Auth.IsEnabled || RequestValidation.IsReadOnly(request)
            || ProposalRules.MustCheck(services.Member, request))
        {
            return null;
        }

        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request, services.Options.MaxTxnOperations);
        return new InternalRaftRequest { Txn = request };
    }

    public override async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        RequestValidation.Check(request);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        DeleteRangeResponse response = await services
            .ProposeAsync<DeleteRangeResponse>(new InternalRaftRequest { DeleteRange = request }, caller,
                context.CancellationToken)
            .ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        services.CheckQuota(Quota.CostOf(request));
        RequestValidation.Check(request, services.Options.MaxTxnOperations);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        TxnResponse response;
        if (RequestValidation.IsReadOnly(request))
        {
            if (!RequestValidation.IsSerializable(request))
            {
                await services.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
            }

            services.Member.Auth.CheckTxn(caller, request, static _ => []);
            long start = Stopwatch.GetTimestamp();
            response = services.Member.Keyspace.ReadTxn(request);
            services.Times.ReadTxns.ObserveSince(start);
            services.Member.Options.Metrics.Ranges.Add(response.Responses.Count);
            services.Member.Options.Metrics.Txns.Add(response.Responses.Count > 1 ? 1 : 0);
            if (services.IsSlowRead(start, out TimeSpan took))
            {
                services.LogSlowRead("read-only txn ", took, RequestText.Of(request), Size(response));
            }

            CheckStillCurrent(caller);
        }
        else
        {
            response = await services.ProposeAsync<TxnResponse>(new InternalRaftRequest { Txn = request }, caller,
                context.CancellationToken)
                .ConfigureAwait(false);
        }

        services.Fill(response.Header);
        return response;
    }

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        services.Member.Auth.CheckAdmin(caller);
        CompactionResponse response = await services
            .ProposeAsync<CompactionResponse>(new InternalRaftRequest { Compaction = request }, caller,
                context.CancellationToken)
            .ConfigureAwait(false);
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
        if (caller is not null && caller.Revision != services.Member.Auth.Revision)
        {
            result.Dispose();
            throw EtcdErrors.AuthOldRevision;
        }

        return result;
    }

    private RangeResult Read(RangeRequest request)
    {
        long start = Stopwatch.GetTimestamp();
        try
        {
            RangeResult result = services.Member.Keyspace.Range(request);
            services.Member.Options.Metrics.Ranges.Add();
            _rangeTimes.ObserveSince(start);
            services.Browser?.CountRead(request.Key.Span, result.Rows.Count == 0 ? 0
                : result.Rows.Count * (long)result.Rows[0].Length);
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

    private static string Size(TxnResponse response) =>
        $"responses:<{string.Join(' ', response.Responses.Select(answer => $"range_response_count:{answer.ResponseRange.Kvs.Count}"))}> "
        + $"size:{response.CalculateSize()}";

    private void CheckStillCurrent(AuthInfo? caller)
    {
        if (caller is not null && caller.Revision != services.Member.Auth.Revision)
        {
            throw EtcdErrors.AuthOldRevision;
        }
    }
}
