using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Hosting;
using Quorate.Http.Http2;
using Quorate.Http.Listening;
using Quorate.Http.Rpc;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Transport;
using Quorate.Proxy.Api;
using Quorate.Proxy.Hosting;
using Quorate.Proxy.Metrics;
using Quorate.Tests.Pooling;

namespace Quorate.Proxy.Tests;

/// <summary>Tests large and many responses on their way through a proxy with a small memory budget.</summary>
[AuditsArrayPool]
public sealed class RelayTests : IAsyncDisposable
{
    private const int Budget = 2 << 20;
    private const int Huge = 3 << 20;

    private readonly Member _member = new();
    private readonly Stack<IAsyncDisposable> _running = [];
    private GrpcChannel? _channel;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Responses_larger_than_the_budget_pass_through_intact_and_are_not_cached()
    {
        KV.KVClient keys = await StartAsync(mayRelay: true);
        var request = new RangeRequest { Limit = Huge, Serializable = true };

        Assert.Equal(ListOf(Huge), await keys.RangeAsync(request, cancellationToken: Cancellation));
        Assert.Equal(ListOf(Huge), await keys.RangeAsync(request, cancellationToken: Cancellation));
        Assert.Equal(ListOf(Huge).Kvs, (await keys.DeleteRangeAsync(new(), cancellationToken: Cancellation)).PrevKvs);
        using AsyncServerStreamingCall<RangeStreamResponse> stream = keys.RangeStream(request, cancellationToken: Cancellation);
        Assert.Equal([ListOf(Huge), ListOf(1), ListOf(Huge)],
            await stream.ResponseStream.ReadAllAsync(Cancellation).Select(part => part.RangeResponse).ToListAsync(Cancellation));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_burst_of_lists_waits_for_memory_instead_of_failing(bool mayRelay)
    {
        KV.KVClient keys = await StartAsync(mayRelay);
        RangeResponse[] lists = await Task.WhenAll(Enumerable.Range(0, 60).Select(_ =>
            keys.RangeAsync(new RangeRequest { Limit = 200_000 }, cancellationToken: Cancellation).ResponseAsync));

        Assert.Equal(Enumerable.Repeat(ListOf(200_000), 60), lists);
    }

    [Fact]
    public async Task A_write_whose_response_the_proxy_cannot_hold_has_an_unknown_outcome()
    {
        KV.KVClient keys = await StartAsync(mayRelay: false);
        RpcException error = await Assert.ThrowsAsync<RpcException>(() =>
            keys.DeleteRangeAsync(new(), cancellationToken: Cancellation).ResponseAsync);

        Assert.Equal(StatusCode.Unavailable, error.StatusCode);
    }

    [Fact]
    public async Task A_read_is_not_retried_once_its_response_has_reached_the_client()
    {
        KV.KVClient keys = await StartAsync(mayRelay: true);
        _member.Status = new Status(StatusCode.Unavailable, "the member stops");
        RpcException error = await Assert.ThrowsAsync<RpcException>(() =>
            keys.RangeAsync(new RangeRequest { Limit = Huge }, cancellationToken: Cancellation).ResponseAsync);

        Assert.Equal((StatusCode.Unavailable, 1), (error.StatusCode, _member.Ranges));
        Assert.Contains("REFUSED_STREAM", error.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stream_whose_member_is_lost_ends_with_the_code_that_clients_retry()
    {
        KV.KVClient keys = await StartAsync(mayRelay: true);
        using AsyncServerStreamingCall<RangeStreamResponse> stream =
            keys.RangeStream(new RangeRequest { CountOnly = true }, cancellationToken: Cancellation);
        Assert.True(await stream.ResponseStream.MoveNext(Cancellation));

        _member.Stopping.SetResult();

        RpcException error = await Assert.ThrowsAsync<RpcException>(() => stream.ResponseStream.MoveNext(Cancellation));
        Assert.Equal(StatusCode.Unavailable, error.StatusCode);
        Assert.StartsWith("the connection was lost", error.Status.Detail, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Budget / 16)]
    [InlineData(Budget / 2)]
    public async Task A_read_whose_response_fits_into_the_budget_is_retried(int size)
    {
        KV.KVClient keys = await StartAsync(mayRelay: true);
        _member.Status = new Status(StatusCode.Unavailable, "the member stops");

        Assert.Equal(ListOf(size), await keys.RangeAsync(new RangeRequest { Limit = size }, cancellationToken: Cancellation));
        Assert.Equal(2, _member.Ranges);
    }

    [Fact]
    public async Task A_list_in_a_namespace_may_be_nearly_as_large_as_the_budget()
    {
        const int Size = Budget / 10 * 9;
        KV.KVClient keys = await StartAsync(mayRelay: false, prefix: "team/");

        Assert.Equal(ListOf(Size, "key"), await keys.RangeAsync(new() { Limit = Size }, cancellationToken: Cancellation));
    }

    [Fact]
    public async Task An_unread_list_in_a_namespace_does_not_block_another()
    {
        const int Size = Budget / 3;
        KV.KVClient keys = await StartAsync(mayRelay: false, prefix: "team/");
        using AsyncServerStreamingCall<byte[]> unread = await BeginAsync("Range", new RangeRequest { Limit = Size });

        Assert.Equal(ListOf(Size, "key"), await keys.RangeAsync(new() { Limit = Size }, cancellationToken: Cancellation));
        Assert.True(await unread.ResponseStream.MoveNext(Cancellation));
    }

    [Fact]
    public async Task The_cache_forgets_a_write_whose_relayed_response_is_still_unread()
    {
        KV.KVClient keys = await StartAsync(mayRelay: true);
        var read = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Serializable = true };
        await keys.RangeAsync(read, cancellationToken: Cancellation);
        await keys.RangeAsync(read, cancellationToken: Cancellation);
        Assert.Equal(1, _member.Ranges);

        using IDisposable unread = await BeginAsync("DeleteRange", new DeleteRangeRequest { Key = read.Key });
        await keys.RangeAsync(read, cancellationToken: Cancellation);

        Assert.Equal(2, _member.Ranges);
    }

    [Fact]
    public async Task A_list_uses_the_wide_connection_unless_slow_clients_hold_all_windows()
    {
        KV.KVClient keys = await StartAsync(mayRelay: true, budget: 8 * UpstreamWindowSizes.Wide);
        var list = new RangeRequest { RangeEnd = ByteString.CopyFromUtf8("z"), Limit = 1 << 20 };
        string narrow = await ConnectionOfAsync(new RangeRequest { CountOnly = true });
        Assert.NotEqual(narrow, await ConnectionOfAsync(list));
        Assert.NotEqual(narrow, await ConnectionOfAsync(list));

        using IDisposable unread = await BeginAsync("RangeStream", list);

        Assert.Equal(narrow, await ConnectionOfAsync(list));

        async Task<string> ConnectionOfAsync(RangeRequest request)
        {
            Assert.Equal(ListOf(request.Limit), await keys.RangeAsync(request, cancellationToken: Cancellation));
            return _member.Connection;
        }
    }

    public async ValueTask DisposeAsync()
    {
        _channel?.Dispose();
        foreach (IAsyncDisposable part in _running)
        {
            await part.DisposeAsync();
        }
    }

    private static RangeResponse ListOf(long size, string key = "team/key")
    {
        byte[] value = new byte[size];
        new Random(1).NextBytes(value);
        var pair = new KeyValue { Key = ByteString.CopyFromUtf8(key), Value = UnsafeByteOperations.UnsafeWrap(value) };
        return new RangeResponse { Header = new(), Kvs = { pair } };
    }

    /// <summary>Makes a unary call, and returns when its response has begun, without reading it.</summary>
    private async Task<AsyncServerStreamingCall<byte[]>> BeginAsync(string name, IMessage request)
    {
        Marshaller<byte[]> raw = Marshallers.Create(bytes => bytes, bytes => bytes);
        var method = new Method<byte[], byte[]>(MethodType.ServerStreaming, "etcdserverpb.KV", name, raw, raw);
        AsyncServerStreamingCall<byte[]> call = _channel!.CreateCallInvoker()
            .AsyncServerStreamingCall(method, null, new CallOptions(cancellationToken: Cancellation), request.ToByteArray());
        await call.ResponseHeadersAsync;
        return call;
    }

    private async Task<KV.KVClient> StartAsync(bool mayRelay, string prefix = "", int budget = Budget)
    {
        FakeServer member = await FakeServer.StartAsync(_member);
        var side = new UpstreamSettings(Patient.Options with { Endpoints = [member.Endpoint] });
        EtcdClient client = side.CreateClient(UpstreamWindowSizes.Narrow), wide = side.CreateClient(UpstreamWindowSizes.Wide);
        var accounts = new Accounts(budget);
        var lane = new WideWindowConnectionPool(wide, accounts.Create());
        var methods = new GrpcMethodTable(method => new ProxyCallObserver(method, Budget, log: null));
        var cache = new RangeCache(new ProxyMetrics(), accounts.Create(), new FakeTimeProvider());
        EtcdClient keys = prefix.Length > 0 ? client.InNamespace(prefix) : client;
        KV.BindService(methods, new KvProxy(new Upstream(keys, accounts, mayRelay, lane), cache));
        var server = new Http2Server(_ => Task.CompletedTask, new GrpcDispatcher(methods.Methods).Find, new Http2Limits(),
            new AccountFinder(accounts));

        using var sockets = new BoundSockets(reusesPort: false);
        sockets.Bind([EtcdUrl.Parse("http://127.0.0.1:0")]);
        string url = sockets.DequeueChosenPorts().Single().Bound;
        var noTls = new TlsAcceptor(new() { CertFile = "", KeyFile = "" }, TlsPort.Client, checksAddress: false, EtcdLog.Default);
        WebApplication proxy = new HttpListeners(sockets, accounts.Supervisor, EtcdLog.Default).Build([EtcdUrl.Parse(url)],
            ListenerKind.ClientGrpc, noTls, _ => { }, takeHttp2: port => KestrelHttp2HandOver.Attach(port, () => server));
        Array.ForEach<IAsyncDisposable>([member, client, wide, proxy], _running.Push);
        await proxy.StartAsync(Cancellation);
        return new KV.KVClient(_channel = GrpcChannel.ForAddress(url,
            new GrpcChannelOptions { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true }));
    }

    /// <summary>Takes the limit of a request as the size of the response.</summary>
    private sealed class Member : KV.KVBase
    {
        /// <summary>The status that follows the message of the next range.</summary>
        public Status Status { get; set; }

        /// <summary>The connection of the last range.</summary>
        public string Connection { get; private set; } = "";

        public int Ranges { get; private set; }

        /// <summary>Cuts off a stream that asks only for a count, which waits for this after its first message.</summary>
        public TaskCompletionSource Stopping { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            Ranges++;
            Connection = context.GetHttpContext().Connection.Id;
            (context.Status, Status) = (Status, default);
            return Task.FromResult(ListOf(request.Limit));
        }

        public override Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context) =>
            Task.FromResult(new DeleteRangeResponse { PrevKvs = { ListOf(Huge).Kvs } });

        public override async Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream,
            ServerCallContext context)
        {
            foreach (long size in (long[])[request.Limit, 1, request.Limit])
            {
                await responseStream.WriteAsync(new() { RangeResponse = ListOf(size) }, context.CancellationToken);
                if (request.CountOnly)
                {
                    await Stopping.Task;
                    context.GetHttpContext().Abort();
                    return;
                }
            }
        }
    }
}
