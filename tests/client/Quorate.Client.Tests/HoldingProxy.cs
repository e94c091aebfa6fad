using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>
/// A proxy in front of a member. The proxy can delay transactions, as if the member were paused: the caller gets an error, and
/// the request reaches the member only when the test releases it.
/// </summary>
internal sealed class HoldingProxy(EtcdClient member) : IAsyncDisposable
{
    private readonly ConcurrentQueue<TxnRequest> _held = [];
    private FakeServer _server = null!;

    /// <summary>Selects the transactions to delay.</summary>
    public Func<TxnRequest, bool> Holds { get; set; } = _ => false;

    /// <summary>Selects the transactions that reach the member, but whose response is lost.</summary>
    public Func<TxnRequest, bool> LosesAnswer { get; set; } = _ => false;

    /// <summary>If true, watches receive no responses.</summary>
    public bool SilencesWatches { get; set; }

    public TaskCompletionSource HasWatch { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string Endpoint => _server.Endpoint;

    public static async Task<HoldingProxy> StartAsync(EtcdClient member)
    {
        var proxy = new HoldingProxy(member);
        proxy._server = await FakeServer.StartAsync(new Keys(proxy), new Leases(proxy), new Watches(proxy));
        return proxy;
    }

    /// <summary>Returns a filter that selects only the next transaction.</summary>
    public static Func<TxnRequest, bool> Next()
    {
        int seen = 0;
        return _ => Interlocked.Increment(ref seen) == 1;
    }

    public EtcdClient Connect(TimeProvider? time = null) =>
        new(member.Options with { Endpoints = [_server.Endpoint], TimeProvider = time ?? TimeProvider.System });

    /// <summary>Delivers the delayed transactions. Returns how many of them took effect.</summary>
    public async Task<int> DeliverAsync()
    {
        Assert.NotEmpty(_held);
        int done = 0;
        while (_held.TryDequeue(out TxnRequest? request))
        {
            try
            {
                done += (await ForwardAsync(calls => new KV.KVClient(calls).TxnAsync(request))).Succeeded ? 1 : 0;
            }
            catch (RpcException error) when (error.StatusCode == StatusCode.NotFound)
            {
                // The delayed transaction refers to a lease that has since expired or been revoked.
            }
        }

        return done;
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private async Task<T> ForwardAsync<T>(Func<CallInvoker, AsyncUnaryCall<T>> call)
    {
        try
        {
            return await member.CallAsync((calls, _) => call(calls), isRead: false);
        }
        catch (EtcdException error)
        {
            throw new RpcException(new Status(error.Code, error.Message));
        }
    }

    private async Task ForwardAsync<TRequest, TResponse>(Func<CallInvoker, CallOptions,
        AsyncDuplexStreamingCall<TRequest, TResponse>> call, IAsyncStreamReader<TRequest> requests,
        IServerStreamWriter<TResponse> responses, CancellationToken cancellation)
    {
        using AsyncDuplexStreamingCall<TRequest, TResponse> stream = await member.OpenAsync(call, cancellation);
        await Task.WhenAll(CopyAsync(requests, stream.RequestStream), CopyAsync(stream.ResponseStream, responses));

        async Task CopyAsync<T>(IAsyncStreamReader<T> from, IAsyncStreamWriter<T> to)
        {
            while (await from.MoveNext(cancellation))
            {
                await to.WriteAsync(from.Current);
            }
        }
    }

    private sealed class Keys(HoldingProxy proxy) : KV.KVBase
    {
        private static RpcException NoAnswer => new(new Status(StatusCode.Unavailable, "etcdserver: request timed out"));

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            proxy.ForwardAsync(calls => new KV.KVClient(calls).RangeAsync(request));

        public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            TxnResponse done = await Txn(new TxnRequest { Success = { new RequestOp { RequestPut = request } } }, context);
            return new PutResponse { Header = done.Header };
        }

        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            if (proxy.Holds(request))
            {
                proxy._held.Enqueue(request);
                throw NoAnswer;
            }

            TxnResponse response = await proxy.ForwardAsync(calls => new KV.KVClient(calls).TxnAsync(request));
            return proxy.LosesAnswer(request) ? throw NoAnswer : response;
        }
    }

    private sealed class Leases(HoldingProxy proxy) : Lease.LeaseBase
    {
        public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context) =>
            proxy.ForwardAsync(calls => new Lease.LeaseClient(calls).LeaseGrantAsync(request));

        public override Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context) =>
            proxy.ForwardAsync(calls => new Lease.LeaseClient(calls).LeaseRevokeAsync(request));

        public override Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request,
            ServerCallContext context) => proxy.ForwardAsync(calls => new Lease.LeaseClient(calls).LeaseTimeToLiveAsync(request));

        public override Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requests,
            IServerStreamWriter<LeaseKeepAliveResponse> responses, ServerCallContext context) =>
            proxy.ForwardAsync((calls, options) => new Lease.LeaseClient(calls).LeaseKeepAlive(options), requests, responses,
                context.CancellationToken);
    }

    private sealed class Watches(HoldingProxy proxy) : Watch.WatchBase
    {
        public override Task Watch(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
            ServerCallContext context)
        {
            proxy.HasWatch.TrySetResult();
            return proxy.SilencesWatches ? Task.Delay(Timeout.Infinite, context.CancellationToken)
                : proxy.ForwardAsync((calls, options) => new Watch.WatchClient(calls).Watch(options), requests, responses,
                    context.CancellationToken);
        }
    }
}
