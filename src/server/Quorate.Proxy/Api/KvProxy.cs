using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Protocol;

namespace Quorate.Proxy.Api;

/// <summary>
/// The key-value service of the proxy. Serializable reads are answered from the cache if possible. Everything else is forwarded.
/// </summary>
internal sealed class KvProxy(Upstream upstream, RangeCache cache) : KV.KVBase
{
    private readonly MonotonicReads _order = new(upstream.Client);

    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        string caller = Upstream.CallerOf(context);
        if (request.Serializable && cache.Find(caller, request) is { } known && known.Header.Revision >= _order.Minimum)
        {
            // The cached response is encoded anew for each client, so the call must first wait for that much memory. Touching its
            // admission ticket as the client receives data keeps the call from counting as stalled.
            if (context is GrpcCall call)
            {
                call.Progressed += call.Stream.TouchTicket;
                await call.AdmitAsync(known.CalculateSize()).ConfigureAwait(false);
            }

            return known;
        }

        long mark = cache.Mark;
        RangeResponse response = await CallAsync(context, (calls, options) => new KV.KVClient(calls).RangeAsync(request, options),
            static answer => answer.Header, isRead: true, request.Serializable).ConfigureAwait(false);
        cache.Add(caller, request, context is GrpcCall { EncodedResponse: not null } ? null : response, mark);
        return response;
    }

    public override Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream,
        ServerCallContext context)
    {
        // With --experimental-serializable-ordering, a read whose revision turns out too old is repeated. A streamed read cannot
        // be repeated, because a part of it was forwarded already, so with that flag it is made linearizable.
        request.Serializable &= !_order.IsEnabled;
        return upstream.StreamAsync(context, responseStream,
            (calls, options) => new KV.KVClient(calls).RangeStream(request, options),
            part => _order.Record(part.RangeResponse?.Header));
    }

    public override Task<PutResponse> Put(PutRequest request, ServerCallContext context) =>
        WriteAsync(request, context, () => CallAsync(context,
            (calls, options) => new KV.KVClient(calls).PutAsync(request, options), static answer => answer.Header));

    public override Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context) =>
        WriteAsync(request, context, () => CallAsync(context,
            (calls, options) => new KV.KVClient(calls).DeleteRangeAsync(request, options), static answer => answer.Header));

    public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        IEnumerable<RequestOp> steps = request.Success.Concat(request.Failure);
        return WriteAsync(request, context, () => CallAsync(context,
            (calls, options) => new KV.KVClient(calls).TxnAsync(request, options), static answer => answer.Header,
            isRead: steps.All(step => step.RequestRange is not null),
            isSerializable: steps.All(step => step.RequestRange is { Serializable: true })));
    }

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        try
        {
            return await upstream.CallAsync(context, (calls, options) => new KV.KVClient(calls).CompactAsync(request, options))
                .ConfigureAwait(false);
        }
        finally
        {
            // Cached results may contain revisions that can no longer be read.
            cache.Clear();
        }
    }

    /// <summary>
    /// Forwards a write, and removes the cached results for its keys. It does so as soon as the response begins, because sending
    /// a large one can take long, and again at the end. It also does so after a failure, because the write may have been applied.
    /// </summary>
    private async Task<T> WriteAsync<T>(IMessage request, ServerCallContext context, Func<Task<T>> forward)
    {
        var call = context as GrpcCall;
        call?.Progressed += Forget;
        try
        {
            return await forward().ConfigureAwait(false);
        }
        finally
        {
            Forget();
        }

        void Forget()
        {
            call?.Progressed -= Forget;
            cache.Forget(request);
        }
    }

    private Task<T> CallAsync<T>(ServerCallContext context, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call,
        Func<T, ResponseHeader?> headerOf, bool isRead = false, bool isSerializable = false) => _order.IsEnabled
            ? _order.CallAsync(() => upstream.CallAsync(context, call, isRead), headerOf, isSerializable,
                context.CancellationToken)
            : upstream.CallAsync(context, call, isRead);
}
