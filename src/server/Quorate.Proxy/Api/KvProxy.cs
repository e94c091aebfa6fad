using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Proxy.Api;

/// <summary>
/// The key-value service of the proxy. Serializable reads are answered from the cache if possible. Everything else is forwarded.
/// </summary>
internal sealed class KvProxy(Upstream upstream, RangeCache cache) : KV.KVBase
{
    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        string caller = Upstream.CallerOf(context);
        if (request.Serializable && cache.Find(caller, request) is { } known)
        {
            return known;
        }

        long mark = cache.Mark;
        RangeResponse response = await upstream.CallAsync(context, (calls, options) =>
            new KV.KVClient(calls).RangeAsync(request, options), isRead: true).ConfigureAwait(false);
        cache.Add(caller, request, response, mark);
        return response;
    }

    public override Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream,
        ServerCallContext context) =>
        upstream.StreamAsync(context, responseStream, (calls, options) => new KV.KVClient(calls).RangeStream(request, options));

    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
    {
        try
        {
            return await upstream.CallAsync(context, (calls, options) => new KV.KVClient(calls).PutAsync(request, options))
                .ConfigureAwait(false);
        }
        finally
        {
            // Remove the key from the cache even if the call failed, because the write may have been applied.
            cache.Forget(request);
        }
    }

    public override async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        try
        {
            return await upstream.CallAsync(context, (calls, options) =>
                new KV.KVClient(calls).DeleteRangeAsync(request, options)).ConfigureAwait(false);
        }
        finally
        {
            cache.Forget(request);
        }
    }

    public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        try
        {
            return await upstream.CallAsync(context, (calls, options) => new KV.KVClient(calls).TxnAsync(request, options),
                request.Success.Concat(request.Failure).All(step => step.RequestRange is not null)).ConfigureAwait(false);
        }
        finally
        {
            cache.Forget(request);
        }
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
}
