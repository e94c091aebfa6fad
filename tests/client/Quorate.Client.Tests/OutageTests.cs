using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests how the client logs, and recovers from, cluster outages that last longer than the TTL of a lease.</summary>
public sealed class OutageTests
{
    private static readonly TimeSpan s_ttl = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task A_client_restores_its_service_registration_and_its_election_campaign_after_their_leases_expire()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        await using EtcdClient direct = member.Connect();
        await using var relayed = new EtcdClient(direct.Options with { Endpoints = [relay.Endpoint] });
        await using EtcdRegistration registration = await relayed.RegisterAsync("service/me", "here", s_ttl);
        await using EtcdSession session = await relayed.OpenSessionAsync(s_ttl);
        var terms = new ConcurrentQueue<CancellationToken>();
        using var stop = new CancellationTokenSource();
        Task leading = relayed.RunAsLeaderAsync("jobs", "me", async (_, term) =>
        {
            terms.Enqueue(term);
            await Task.Delay(Timeout.Infinite, term);
        }, s_ttl, stop.Token);
        await Eventually.HoldsAsync(() => terms.Count == 1);
        relay.Cut();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            Task.Delay(Timeout.Infinite, session.Lost).WaitAsync(s_limit));
        Assert.True(session.IsLost);
        await Eventually.HoldsAsync(() => terms.First().IsCancellationRequested);
        await direct.DeleteAsync("service/me");
        relay.Reconnect();
        await Eventually.HoldsAsync(() => terms.Count == 2);
        await Eventually.HoldsAsync(async () => (await direct.GetAsync("service/me"))?.ValueText == "here");
        await registration.UpdateAsync("there");
        Assert.Equal("there", (await direct.GetAsync("service/me"))?.ValueText);
        await registration.DisposeAsync();
        Assert.Null(await direct.GetAsync("service/me"));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => leading);
        Assert.Null(await direct.GetLeaderAsync("jobs"));
    }

    [Fact]
    public async Task RunAsLeader_gives_up_leadership_when_its_callback_returns_or_throws()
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
    public async Task Disposing_a_session_retries_revoking_its_lease_until_the_cluster_has_a_leader()
    {
        var leases = new Leaderless(refusals: 4);
        await using FakeServer server = await FakeServer.StartAsync(leases);
        await using EtcdClient client = Patient.Client(server.Endpoint);
        EtcdSession session = await client.OpenSessionAsync();
        await session.DisposeAsync();
        Assert.True(leases.IsRevoked);
        Assert.True(session.Lost.IsCancellationRequested);
        Assert.False(session.IsLost);
    }

    [Fact]
    public async Task The_client_logs_only_the_start_and_the_end_of_a_cluster_outage()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        using var log = new RecordingLogs();
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [relay.Endpoint], LoggerFactory = log });
        await using EtcdSession session = await client.OpenSessionAsync();
        await using EtcdCache cache = await client.OpenCacheAsync("k");
        relay.Cut();
        for (int call = 0; call < 20; call++)
        {
            await Assert.ThrowsAsync<EtcdException>(() => client.GetAsync("k"));
        }

        relay.Reconnect();
        await using EtcdClient direct = member.Connect();
        await cache.AtLeastAsync(await direct.PutAsync("k", "v")).WaitAsync(s_limit);
        await Eventually.HoldsAsync(() => log.Lines.Count >= 2);
        Assert.Collection(log.Lines, line => Assert.StartsWith("Warning: The cluster is unreachable: ", line),
            line => Assert.StartsWith("Information: The cluster responds again, after ", line));
    }

    /// <summary>
    /// A fake Lease service that grants leases, but rejects the given number of revocations with the error "no leader".
    /// </summary>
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
