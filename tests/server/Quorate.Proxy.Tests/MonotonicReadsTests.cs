using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Tests;

/// <summary>
/// Tests --experimental-serializable-ordering with a fake member whose responses have the revisions that the test specifies.
/// </summary>
public sealed class MonotonicReadsTests : IAsyncLifetime
{
    private readonly Keys _member = new();
    private readonly RangeCache _cache = new(new ProxyMetrics(), new Accounts().Create(), new FakeTimeProvider());
    private FakeServer _server = null!;
    private EtcdClient? _client;

    public async ValueTask InitializeAsync() => _server = await FakeServer.StartAsync(_member);

    public async ValueTask DisposeAsync()
    {
        await _client!.DisposeAsync();
        await _server.DisposeAsync();
        _cache.Dispose();
    }

    /// <summary>A read is stale if its revision is older than the revision of an earlier write through the proxy.</summary>
    [Theory]
    [InlineData(true, 10)]
    [InlineData(false, 5)]
    public async Task The_proxy_retries_a_stale_read_if_serializable_ordering_is_enabled(bool isOrdered, long read)
    {
        KvProxy proxy = Start(isOrdered, 9, 5, 8, 10);

        await proxy.Put(new PutRequest { Key = ByteString.CopyFromUtf8("other") }, new PlainCall());

        Assert.Equal(read, (await proxy.Range(Read("a"), new PlainCall())).Header.Revision);
    }

    [Fact]
    public async Task The_proxy_does_not_serve_a_cached_response_that_is_older_than_a_revision_it_has_already_returned()
    {
        KvProxy proxy = Start(isOrdered: true, 5, 9, 9);
        var revisions = new List<long>();

        foreach (string key in (string[])["a", "a", "b", "a", "a"])
        {
            revisions.Add((await proxy.Range(Read(key), new PlainCall())).Header.Revision);
        }

        Assert.Equal([5, 5, 9, 9, 9], revisions);
        Assert.Equal(3, _member.Calls);
    }

    [Fact]
    public async Task The_proxy_retries_only_read_only_transactions_when_a_response_has_a_stale_revision()
    {
        KvProxy proxy = Start(isOrdered: true, 9, 5, 9, 4);
        var reading = new TxnRequest { Success = { new RequestOp { RequestRange = Read("a") } } };
        var writing = new TxnRequest(reading) { Failure = { new RequestOp { RequestPut = new PutRequest() } } };

        await proxy.Txn(writing, new PlainCall());

        Assert.Equal(9, (await proxy.Txn(reading, new PlainCall())).Header.Revision);
        Assert.Equal(4, (await proxy.Txn(writing, new PlainCall())).Header.Revision);
    }

    /// <summary>With --experimental-serializable-ordering, a revision is stale if an earlier read returned a newer one.</summary>
    [Fact]
    public async Task The_proxy_fails_a_read_if_every_retry_returns_a_stale_revision()
    {
        KvProxy proxy = Start(isOrdered: true, 9, 5);
        await proxy.Range(Read("a"), new PlainCall());

        RpcException error = await Assert.ThrowsAsync<RpcException>(() => proxy.Range(Read("b"), new PlainCall()));

        Assert.Equal(StatusCode.Unavailable, error.StatusCode);
    }

    /// <summary>Also checks that a later read does not return an older revision than the RangeStream call did.</summary>
    [Fact]
    public async Task The_proxy_forwards_RangeStream_as_a_linearizable_read()
    {
        KvProxy proxy = Start(isOrdered: true, 9, 5, 9);

        await proxy.RangeStream(Read("a"), new DiscardingWriter(), new PlainCall());

        Assert.False(_member.Streamed!.Serializable);
        Assert.Equal(9, (await proxy.Range(Read("b"), new PlainCall())).Header.Revision);
    }

    private static RangeRequest Read(string key) => new() { Key = ByteString.CopyFromUtf8(key), Serializable = true };

    /// <param name="revisions">The revisions of the member's answers. The last one is repeated.</param>
    private KvProxy Start(bool isOrdered, params long[] revisions)
    {
        _member.Revisions = revisions;
        _client = new EtcdClient(Patient.Options with { Endpoints = [_server.Endpoint], NeverReadsBackwards = isOrdered });
        return new KvProxy(new Upstream(_client, new Accounts()), _cache);
    }

    private sealed class DiscardingWriter : IServerStreamWriter<RangeStreamResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(RangeStreamResponse message) => Task.CompletedTask;
    }

    private sealed class Keys : KV.KVBase
    {
        public long[] Revisions { get; set; } = [];

        public int Calls { get; private set; }

        public RangeRequest? Streamed { get; private set; }

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(new RangeResponse { Header = NextHeader() });

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context) =>
            Task.FromResult(new PutResponse { Header = NextHeader() });

        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context) =>
            Task.FromResult(new TxnResponse { Header = NextHeader() });

        public override Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream,
            ServerCallContext context)
        {
            Streamed = request;
            return responseStream.WriteAsync(new RangeStreamResponse { RangeResponse = new() { Header = NextHeader() } });
        }

        private ResponseHeader NextHeader() => new() { Revision = Revisions[Math.Min(Calls++, Revisions.Length - 1)] };
    }
}
