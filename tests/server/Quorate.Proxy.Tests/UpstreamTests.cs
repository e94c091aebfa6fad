using Grpc.Core;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol.Elections;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Tests;

public sealed class UpstreamTests
{
    [Fact]
    public async Task The_proxy_forwards_the_gRPC_status_and_the_troubleshooting_trailer_of_a_members_error_response()
    {
        await using FakeServer member = await FakeServer.StartAsync();
        await using EtcdClient client = Connect(member.Endpoint);
        var refusal = new RpcException(new Status(StatusCode.Unavailable, "etcdserver: unhealthy cluster"),
            new Metadata { { EtcdException.AdviceTrailer, "start m3"u8.ToArray() } });
        RpcException error = await Assert.ThrowsAsync<RpcException>(() =>
            new Upstream(client, new Accounts()).CallAsync<string>(new PlainCall(), (_, _) => throw refusal));
        Assert.Equal(refusal.Status, error.Status);
        Assert.Equal("start m3"u8.ToArray(), error.Trailers.GetValueBytes(EtcdException.AdviceTrailer));
    }

    [Fact]
    public async Task An_observer_passes_a_member_without_a_leader_and_gets_the_error_only_after_a_response()
    {
        var election = new LeaderlessElection();
        await using FakeServer first = await FakeServer.StartAsync(election), second = await FakeServer.StartAsync(election),
            third = await FakeServer.StartAsync(election);
        await using EtcdClient client = Connect(first.Endpoint, second.Endpoint, third.Endpoint);
        var responses = new CountingWriter();

        RpcException error = await Assert.ThrowsAsync<RpcException>(() => new Upstream(client, new Accounts()).StreamAsync(
            new PlainCall(), responses, (calls, options) => new Election.ElectionClient(calls).Observe(new(), options)));

        Assert.Equal((1, LeaderHealth.NoLeader.Status), (responses.Count, error.Status));
    }

    [Fact]
    public async Task Writes_beyond_the_memory_wait_until_earlier_ones_end_even_with_an_error()
    {
        await using FakeServer member = await FakeServer.StartAsync();
        await using EtcdClient client = Connect(member.Endpoint);
        var upstream = new Upstream(client, new Accounts(192 << 10));
        TaskCompletionSource<string>[] responses = [new(), new(), new(), new(), new(), new()];
        int forwarded = 0;

        Task<string>[] calls = [.. responses.Select(response => upstream.CallAsync(new PlainCall(), (_, _) =>
        {
            Interlocked.Increment(ref forwarded);
            return new AsyncUnaryCall<string>(response.Task, Task.FromResult(Metadata.Empty), () => default, () => [], () => { });
        }))];
        await Eventually.HoldsAsync(() => forwarded >= 4);
        responses[0].SetException(new RpcException(new Status(StatusCode.InvalidArgument, "wrong")));
        await Assert.ThrowsAsync<RpcException>(() => calls[0]);
        await Eventually.HoldsAsync(() => forwarded >= 5);

        Assert.Equal(5, forwarded);
        Array.ForEach(responses[1..], response => response.SetResult("done"));
        Assert.Equal(Enumerable.Repeat("done", 5), await Task.WhenAll(calls[1..]));
    }

    [Fact]
    public async Task A_write_waits_while_no_member_can_be_reached_and_is_then_sent_once()
    {
        await using FakeServer member = await FakeServer.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        await using EtcdClient client = Connect(relay.Endpoint);
        int sent = 0;
        relay.Cut();

        Task<int> writing = new Upstream(client, new Accounts()).CallAsync(new PlainCall(), (_, _) => new AsyncUnaryCall<int>(
            Task.FromResult(++sent), Task.FromResult(Metadata.Empty), () => default, () => [], () => { }));
        await Eventually.HoldsAsync(() => writing.IsCompleted || relay.Connections > 20);
        relay.Reconnect();

        Assert.Equal(1, await writing);
    }

    /// <summary>Returns a client that keeps etcd's texts, as that of the proxy does.</summary>
    private static EtcdClient Connect(params string[] endpoints) =>
        new(Patient.Options with { Endpoints = endpoints, KeepsEtcdTexts = true });

    /// <summary>Refuses the first stream, and ends each later one after a response.</summary>
    private sealed class LeaderlessElection : Election.ElectionBase
    {
        private int _streams;

        public override async Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream,
            ServerCallContext context)
        {
            if (Interlocked.Increment(ref _streams) > 1)
            {
                await responseStream.WriteAsync(new LeaderResponse());
            }

            throw LeaderHealth.NoLeader;
        }
    }

    private sealed class CountingWriter : IServerStreamWriter<LeaderResponse>
    {
        public int Count { get; private set; }

        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(LeaderResponse message) => Task.FromResult(++Count);
    }
}
