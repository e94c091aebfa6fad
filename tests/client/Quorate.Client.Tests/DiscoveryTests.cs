using System.Net;
using System.Net.Sockets;
using Quorate.Client.Connections;
using Quorate.Client.Telemetry;
using Quorate.Protocol.Transport.NameResolution;

namespace Quorate.Client.Tests;

/// <summary>Tests the discovery of members by SRV records, against a fake DNS server.</summary>
public sealed class DiscoveryTests
{
    /// <summary>Endpoints with the same scheme are sorted by their SRV priority.</summary>
    [Fact]
    public async Task SRV_discovery_lists_https_endpoints_before_http_endpoints()
    {
        using var server = new NameServer(new()
        {
            ["_etcd-client-ssl._tcp.example.org"] = [(1, 5, 2379, "s1.example.org")],
            ["_etcd-client._tcp.example.org"] = [(20, 0, 2381, "p2.example.org"), (10, 7, 2380, "p1.example.org")],
        });
        IReadOnlyList<SrvMemberAddress> found = await SrvDiscovery.FindClientsAsync("example.org", "", default, server.Lookup);
        Assert.Equal(["https://s1.example.org:2379", "http://p1.example.org:2380", "http://p2.example.org:2381"],
            found.Select(target => target.Url));
        Assert.Equal((10, 7), (found[1].Priority, found[1].Weight));
    }

    [Theory]
    [InlineData("etcd-client", true)]
    [InlineData("etcd-client-ssl", false)]
    public async Task Plain_URLs_of_members_are_allowed_only_if_the_domain_lists_one(string service, bool expected)
    {
        using var server = new NameServer(new() { [$"_{service}._tcp.example.org"] = [(0, 0, 1, "a.example.org")] });
        var resolver = new EndpointResolver(new() { DiscoveryDomain = "example.org", SrvLookup = server.Lookup });
        await resolver.ExpandAsync(resolver.Parse([])[0], default);
        Assert.Equal(expected, resolver.Allows("http://b.example.org:1"));
    }

    [Fact]
    public async Task The_discovery_service_name_is_appended_to_the_SRV_name()
    {
        using var server = new NameServer(new() { ["_etcd-client-blue._tcp.example.org"] = [(0, 0, 1, "b.example.org")] });
        Assert.Equal("http://b.example.org:1",
            Assert.Single(await SrvDiscovery.FindClientsAsync("example.org", "blue", default, server.Lookup)).Url);
        string reason = (await Assert.ThrowsAsync<SocketException>(() =>
            SrvDiscovery.FindClientsAsync("example.org", "green", default, server.Lookup))).Message;
        Assert.StartsWith("lookup _etcd-client-ssl-green._tcp.example.org", reason);
        Assert.Contains(" and lookup _etcd-client-green._tcp.example.org", reason);
    }

    [Fact]
    public async Task A_lower_priority_SRV_target_is_used_only_while_the_preferred_target_fails()
    {
        await using FakeServer member = await FakeServer.StartAsync();
        var loopback = new IPEndPoint(IPAddress.Loopback, 0);
        await using Relay preferred = new(member.Endpoint, loopback), other = new(member.Endpoint, loopback);
        using var server = new NameServer(new()
        {
            ["_etcd-client._tcp.example.org"] = [(20, 0, other.Port, "127.0.0.1"), (10, 0, preferred.Port, "127.0.0.1")],
        });
        EtcdClientOptions options = BalancingTests.InOrder() with { DiscoveryDomain = "example.org", SrvLookup = server.Lookup };
        using var log = new RecordingLogs();
        using var pool = new EndpointPool(options, new ClientLog(log));
        Assert.Equal((preferred.Port, preferred.Port), (await NextPortAsync(), await NextPortAsync()));
        preferred.Cut();
        await Eventually.HoldsAsync(async () => await NextPortAsync() == other.Port);
        preferred.Reconnect();
        await Eventually.HoldsAsync(async () => await NextPortAsync() == preferred.Port);

        async Task<ushort> NextPortAsync() =>
            (ushort)(await pool.NextAsync(new Deadline(options, null), default)).Address.Uri.Port;
    }

    [Fact]
    public void DNS_lookups_expand_short_domain_names_according_to_the_search_and_ndots_settings_of_resolv_conf()
    {
        var names = new ResolverSettings(["# a comment", "nameserver 127.0.0.7", "search corp.example example.org.",
            "options ndots:4 timeout:3 attempts:3 rotate"]);
        Assert.Equal(["_a._tcp.b.corp.example", "_a._tcp.b.example.org", "_a._tcp.b"], names.FullNames("_a._tcp.b"));
        Assert.Equal(["_a._tcp.b.c.d", "_a._tcp.b.c.d.corp.example", "_a._tcp.b.c.d.example.org"],
            names.FullNames("_a._tcp.b.c.d"));
        Assert.Equal(["b."], names.FullNames("b."));
        Assert.Equal((TimeSpan.FromSeconds(3), 3, 0), (names.Options.Timeout, names.Attempts, names.Options.Retries));
        Assert.Equal("127.0.0.7", Assert.Single(names.Options.NameServers).Address);
    }
}
