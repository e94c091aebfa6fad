using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol.Health;

namespace Quorate.Client.Tests;

/// <summary>Tests calls and streams at members that accept connections but do not respond.</summary>
public sealed class SilentMemberTests
{
    private static readonly TimeSpan s_long = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(Balancing.RoundRobin)]
    [InlineData(Balancing.Sticky)]
    public async Task A_new_client_sends_no_put_watch_or_renewal_to_a_hung_first_endpoint(Balancing balancing)
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var hung = new Relay(member.Endpoint);
        hung.Hang();
        EtcdClientOptions options =
            Options(hung.Endpoint, member.Endpoint) with { Balancing = balancing, ConnectTimeout = s_long };
        await using EtcdClient writer = new(options), watcher = new(options), renewer = new(options);
        await using EtcdWatch watch = await watcher.StartWatchAsync("k");
        Assert.Equal(2, await writer.PutAsync("k", "v"));
        Assert.Equal(s_long, await renewer.RenewLeaseAsync((await writer.GrantLeaseAsync(s_long)).Id));
    }

    [Fact]
    public async Task A_read_leaves_a_member_that_hangs_and_later_writes_do_not_go_there()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        await using var client = new EtcdClient(Options(relay.Endpoint, member.Endpoint) with { AttemptDelay = s_long });
        Assert.Equal((2, 3), (await client.PutAsync("k", "v"), await client.PutAsync("k", "v")));
        relay.Hang();
        Assert.Equal(1, await client.CountAsync("k"));
        Assert.Equal((4, 5), (await client.PutAsync("k", "v"), await client.PutAsync("k", "v")));
    }

    [Fact]
    public async Task Behind_a_load_balancer_a_read_and_a_watch_move_from_a_silent_connection_to_a_new_one()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var balancer = new Relay(member.Endpoint);
        await using var client = new EtcdClient(Options(balancer.Endpoint));
        await using EtcdCache cache = await client.OpenCacheAsync("k");
        balancer.Hang(balancer.Connections);
        Assert.Null(await client.GetAsync("k"));
        long revision = await client.PutAsync("k", "v");
        Assert.Equal("v", Assert.Single((await cache.AtLeastAsync(revision).WaitAsync(s_long)).Pairs).ValueText);
    }

    /// <summary>Such a watch is all that the waiter of a lock has, and everybody behind it waits too.</summary>
    [Fact]
    public async Task A_watch_leaves_a_silent_connection_although_the_client_makes_no_call()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var balancer = new Relay(member.Endpoint);
        var time = new FakeTimeProvider();
        await using EtcdClient client = new(Options(balancer.Endpoint) with { TimeProvider = time }), writer = member.Connect();
        await using EtcdWatch watch = await client.StartWatchAsync("k");
        balancer.Hang(balancer.Connections);
        long revision = await writer.PutAsync("k", "v");
        Task<WatchBatch> next = watch.FirstAsync().AsTask();
        await Eventually.HoldsAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return next.IsCompleted;
        });
        Assert.Equal(revision, (await next).Revision);
    }

    [Fact]
    public async Task A_write_in_flight_succeeds_once_if_its_member_was_only_paused()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var balancer = new Relay(member.Endpoint);
        await using var client = new EtcdClient(Options(balancer.Endpoint));
        await client.GetAsync("k");
        balancer.Hang(balancer.Connections);
        Task<long> put = client.PutAsync("k", "v");
        Assert.Null(await client.GetAsync("k"));
        balancer.Resume();
        Assert.Equal((2, 3), (await put, await client.PutAsync("k", "v")));
    }

    [Fact]
    public async Task A_call_waits_for_a_paused_member_beyond_the_connect_timeout()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        relay.Hang(connections: 2);
        await using var client = new EtcdClient(Options(relay.Endpoint));
        Assert.Equal(2, await client.PutAsync("k", "v"));
    }

    [Theory]
    [InlineData(true, 0.3, StatusCode.DeadlineExceeded)]
    [InlineData(false, 60, StatusCode.Unavailable)]
    public async Task A_put_is_not_sent_on_a_connection_that_hangs_or_closes_before_any_response(bool hangs, double seconds,
        StatusCode expected)
    {
        await using FakeServer server = await FakeServer.StartAsync();
        await using var relay = new Relay(server.Endpoint);
        relay.Hang();
        if (!hangs)
        {
            relay.Cut();
        }

        await using var client = new EtcdClient(Options(relay.Endpoint) with { CallTimeout = TimeSpan.FromSeconds(seconds) });
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal((expected, true, false), (error.Code, error.IsTransient, error.MayHaveHappened));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_proxy_that_resets_the_health_check_or_responds_with_a_web_page_gets_calls(bool resets)
    {
        await using FakeServer proxy = await FakeServer.StartAsync(new ForeignRoute(resets));
        await using var client = new EtcdClient(Options(proxy.Endpoint));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v"));
        Assert.Equal(StatusCode.Unimplemented, error.Code);
    }

    /// <summary>HTTP/2's pings are off, because they would end a silent connection too, only later.</summary>
    private static EtcdClientOptions Options(params string[] endpoints) => new()
    {
        Endpoints = endpoints,
        CallTimeout = s_long,
        ConnectTimeout = TimeSpan.FromMilliseconds(500),
        KeepAliveTime = Timeout.InfiniteTimeSpan,
    };

    private sealed class ForeignRoute(bool resets) : Health.HealthBase
    {
        public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
        {
            context.GetHttpContext().Response.ContentType = "text/html";
            if (resets)
            {
                // nginx uses PROTOCOL_ERROR, which is also the code for a server that speaks no HTTP/2.
                context.GetHttpContext().Features.GetRequiredFeature<IHttpResetFeature>().Reset(1);
            }

            return Task.FromResult(new HealthCheckResponse());
        }
    }
}
