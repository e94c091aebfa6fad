using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Recovery from outages that are longer than a lease, and the log messages about them.</summary>
public sealed class OutageTests
{
    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task What_hangs_on_a_lease_comes_back_when_the_lease_was_lost()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        await using EtcdClient near = member.Connect();
        await using var distant = new EtcdClient(near.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdRegistration registration = await distant.RegisterAsync("service/me", "here", s_ttl);
        await using EtcdSession session = await distant.OpenSessionAsync(s_ttl);
        var terms = new ConcurrentQueue<CancellationToken>();
        using var stop = new CancellationTokenSource();
        Task leading = distant.RunAsLeaderAsync("jobs", "me", async (_, term) =>
        {
            terms.Enqueue(term);
            await Task.Delay(Timeout.Infinite, term);
        }, s_ttl, stop.Token);
        await HoldsAsync(() => terms.Count == 1);
        relay.Cut();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            Task.Delay(Timeout.Infinite, session.Lost).WaitAsync(s_limit));
        Assert.True(session.IsLost);
        await HoldsAsync(() => terms.First().IsCancellationRequested);
        await near.DeleteAsync("service/me");
        relay.Mend();
        await HoldsAsync(() => terms.Count == 2);
        while ((await near.GetAsync("service/me"))?.ValueText != "here")
        {
            await Task.Yield();
        }

        await registration.UpdateAsync("there");
        Assert.Equal("there", (await near.GetAsync("service/me"))?.ValueText);
        await registration.DisposeAsync();
        Assert.Null(await near.GetAsync("service/me"));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => leading);
        Assert.Null(await near.GetLeaderAsync("jobs"));
    }

    [Fact]
    public async Task Work_that_ends_by_itself_resigns()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        await client.RunAsLeaderAsync("jobs", "me", async (leadership, _) => await leadership.ProclaimAsync("busy"));
        Assert.Null(await client.GetLeaderAsync("jobs"));
        await Assert.ThrowsAsync<InvalidOperationException>(() =>
            client.RunAsLeaderAsync("jobs", "me", (_, _) => throw new InvalidOperationException()));
        Assert.Empty(await client.ListLeasesAsync());
    }

    [Fact]
    public async Task A_session_that_ends_without_a_leader_is_ended_when_there_is_one()
    {
        var leases = new Leaderless(refusals: 4);
        await using FakeServer server = await FakeServer.StartAsync(leases);
        await using var client = new EtcdClient(server.Endpoint);
        EtcdSession session = await client.OpenSessionAsync();
        await session.DisposeAsync();
        Assert.True(leases.IsRevoked);
        Assert.True(session.Lost.IsCancellationRequested);
        Assert.False(session.IsLost);
    }

    [Fact]
    public async Task A_lost_cluster_is_one_line_in_the_log_and_its_return_another()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(new EtcdClientOptions { Endpoints = [relay.Endpoint], LoggerFactory = log });
        await using EtcdSession session = await client.OpenSessionAsync();
        await using EtcdCache cache = await client.OpenCacheAsync("k");
        relay.Cut();
        for (int call = 0; call < 20; call++)
        {
            await Assert.ThrowsAsync<EtcdException>(() => client.GetAsync("k"));
        }

        relay.Mend();
        await using EtcdClient near = member.Connect();
        await cache.AtLeastAsync(await near.PutAsync("k", "v")).WaitAsync(s_limit);
        await HoldsAsync(() => log.Lines.Count >= 2);
        Assert.Collection(log.Lines, line => Assert.StartsWith("Warning: The cluster is lost: ", line),
            line => Assert.StartsWith("Information: The cluster answers again, after ", line));
    }

    private static async Task HoldsAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(s_limit);
        while (!condition())
        {
            await Task.Delay(5, limit.Token);
        }
    }

    /// <summary>Grants leases. It refuses the first revocations because it has no leader.</summary>
    private sealed class Leaderless(int refusals) : Lease.LeaseBase
    {
        private int _refusals = refusals;

        public bool IsRevoked { get; private set; }

        public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context) =>
            Task.FromResult(new LeaseGrantResponse { ID = 7, TTL = request.TTL });

        public override Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
        {
            if (_refusals-- > 0)
            {
                throw new RpcException(new Status(StatusCode.Unavailable, EtcdErrors.NoLeader.Message));
            }

            IsRevoked = true;
            return Task.FromResult(new LeaseRevokeResponse());
        }
    }
}
