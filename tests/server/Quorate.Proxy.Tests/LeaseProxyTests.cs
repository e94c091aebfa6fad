using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Quorate.Proxy.Leases;
using Quorate.Proxy.Metrics;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Tests;

public sealed class LeaseProxyTests
{
    private static PlainCall RequiringLeader => new(new Metadata.Entry("hasleader", "true"));

    [Fact]
    public async Task A_proxy_that_is_cut_off_ends_renewals_that_require_a_leader_so_that_their_client_tries_another()
    {
        await using FakeServer member = await FakeServer.StartAsync(new FakeLeases());
        await using var relay = new Relay(member.Endpoint);
        relay.Cut();

        Task renewing = RenewAsync(member, relay, RequiringLeader);

        await Eventually.HoldsAsync(() => renewing.IsCompleted);
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => renewing)).StatusCode);
    }

    [Fact]
    public async Task The_renewal_of_any_other_client_waits_for_a_member()
    {
        await using FakeServer member = await FakeServer.StartAsync(new FakeLeases());
        await using Relay relay = new(member.Endpoint), other = new(member.Endpoint);
        relay.Cut();
        other.Cut();
        Task<long> waiting = RenewAsync(member, relay, new PlainCall());

        await Assert.ThrowsAsync<RpcException>(() => RenewAsync(member, other, RequiringLeader));
        relay.Reconnect();

        Assert.Equal(7, await waiting);
    }

    /// <summary>Returns the TTL. The check for a leader goes around the relay, so that it cannot end the stream.</summary>
    private static async Task<long> RenewAsync(FakeServer member, Relay relay, PlainCall call)
    {
        await using EtcdClient client = Patient.Client(relay.Endpoint), direct = Patient.Client(member.Endpoint);
        var accounts = new Accounts();
        using var cache = new RangeCache(new ProxyMetrics(), accounts.Create(), new FakeTimeProvider());
        var stream = new OneRenewal();
        await new LeaseProxy(new Upstream(client, accounts), client, cache, new(direct, Supervisor.Default), Supervisor.Default)
            .LeaseKeepAlive(stream, stream, call);
        return stream.Ttl;
    }

    private sealed class OneRenewal : IAsyncStreamReader<LeaseKeepAliveRequest>, IServerStreamWriter<LeaseKeepAliveResponse>
    {
        private int _reads;

        public long Ttl { get; private set; }

        public LeaseKeepAliveRequest Current { get; } = new() { ID = 5 };

        public WriteOptions? WriteOptions { get; set; }

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(++_reads == 1);

        public Task WriteAsync(LeaseKeepAliveResponse message) => Task.FromResult(Ttl = message.TTL);
    }
}
