using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>How the client chooses the member for a call.</summary>
public sealed class BalancingTests
{
    [Fact]
    [NotUnderWine]
    public async Task Round_robin_spreads_calls_over_the_reachable_members()
    {
        Keys one = new(5), other = new(5);
        await using FakeServer first = await FakeServer.StartAsync(one), second = await FakeServer.StartAsync(other);
        await using var client = new EtcdClient(InOrder(first.Endpoint, "unix:/nowhere/at/all", second.Endpoint));
        for (int call = 0; call < 20; call++)
        {
            await client.GetAsync("k");
        }

        Assert.Equal(20, one.Ranges + other.Ranges);
        Assert.InRange(one.Ranges, 5, 15);
    }

    [Fact]
    public async Task Sticky_balancing_sends_all_calls_to_one_member()
    {
        Keys one = new(5), other = new(5);
        await using FakeServer first = await FakeServer.StartAsync(one), second = await FakeServer.StartAsync(other);
        await using var client = new EtcdClient(InOrder(first.Endpoint, second.Endpoint) with { Balancing = Balancing.Sticky });
        for (int call = 0; call < 5; call++)
        {
            await client.GetAsync("k");
        }

        Assert.Equal((5, 0), (one.Ranges, other.Ranges));
    }

    [Fact]
    public async Task A_client_with_NeverReadsBackwards_skips_a_member_that_responds_with_an_older_revision()
    {
        Keys ahead = new(9), behind = new(5);
        await using FakeServer first = await FakeServer.StartAsync(ahead), second = await FakeServer.StartAsync(behind);
        await using var client = new EtcdClient(InOrder(first.Endpoint, second.Endpoint) with { NeverReadsBackwards = true });
        for (int call = 0; call < 5; call++)
        {
            Assert.Equal(9, (await client.RangeAsync("k", new RangeOptions { IsSerializable = true })).Revision);
        }

        Assert.True(behind.Ranges > 0);
    }

    [Fact]
    public async Task UseMembersAsync_replaces_the_endpoints_with_the_client_URLs_from_the_member_list()
    {
        Keys one = new(5), other = new(5);
        await using FakeServer second = await FakeServer.StartAsync(other);
        await using FakeServer first = await FakeServer.StartAsync(one, new Members([second.Endpoint]));
        await using EtcdClient client = Patient.Client(first.Endpoint);
        await client.UseMembersAsync();
        await client.GetAsync("k");
        Assert.Equal((0, 1), (one.Ranges, other.Ranges));
    }

    /// <summary>The client waits for each endpoint in turn, however slow the machine is.</summary>
    internal static EtcdClientOptions InOrder(params string[] endpoints) => new()
    {
        Endpoints = endpoints,
        CallTimeout = TimeSpan.FromMinutes(2),
        ConnectTimeout = TimeSpan.FromMinutes(1),
        AttemptDelay = TimeSpan.FromMinutes(1),
    };

    private sealed class Keys(long revision) : KV.KVBase
    {
        private int _ranges;

        public int Ranges => _ranges;

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            Interlocked.Increment(ref _ranges);
            return Task.FromResult(new RangeResponse { Header = new ResponseHeader { Revision = revision } });
        }
    }

    private sealed class Members(string[] urls) : Cluster.ClusterBase
    {
        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse { Members = { new Member { ID = 1, Name = "one", ClientURLs = { urls } } } });
    }
}
