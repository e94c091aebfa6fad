using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>Two members whose names have several addresses, of which the first does not lead to the member.</summary>
[Interop]
public sealed class PeerNameTests
{
    [Fact]
    public Task Two_members_on_localhost_form_a_cluster() => Comparison.AssertNoWorseAsync(async (bed, etcd) =>
    {
        BedHost host = await bed.AddHostAsync("laptop", 10);
        Assert.StartsWith("::1 ", await host.ShellAsync("getent ahosts localhost"));
        await FormClusterAsync(etcd, new Member(host, "localhost", "localhost", 2379), new(host, "localhost", "localhost", 3379));
        return [];
    });

    [Theory]
    [InlineData("IPv6", "reject with tcp reset")]
    [InlineData("IPv6", "drop")]
    [InlineData("IPv4", "reject with tcp reset")]
    public Task Members_form_a_cluster_although_the_first_address_of_their_peer_is_dead(string family, string verdict) =>
        Comparison.AssertNoWorseAsync(DeadFirstAddress(family, verdict));

    /// <summary>Go races only addresses of different families, so it is no reference here.</summary>
    [Fact]
    public Task Members_form_a_cluster_although_the_first_of_two_IPv4_addresses_is_silent() =>
        Comparison.RunAsync(DeadFirstAddress("IPv4", "drop"), Programs.Etcd);

    /// <param name="verdict">What nft(8) does with TCP packets at the dead address.</param>
    private static Comparison.Scenario DeadFirstAddress(string family, string verdict) => async (bed, etcd) =>
    {
        // Resolvers prefer the address that shares the longest prefix with their own. With these numbers it is never the peer's.
        BedHost first = await bed.AddHostAsync("m1", 10, isServer: true);
        BedHost second = await bed.AddHostAsync("m2", 200, isServer: true);
        BedHost dead = await bed.AddHostAsync("dead", 11);
        await dead.ShellAsync("nft 'add table inet bed; add chain inet bed input { type filter hook input priority 0; }; "
            + $"add rule inet bed input meta l4proto tcp {verdict}'");
        string address = family == "IPv6" ? dead.IPv6 : dead.IPv4;
        foreach ((BedHost host, BedHost peer) in new[] { (first, second), (second, first) })
        {
            // dnsmasq would rotate the addresses.
            await File.AppendAllLinesAsync(host.HostsFile, [$"{address} {peer.DnsName}", $"{peer.IPv4} {peer.DnsName}"]);
            Assert.StartsWith($"{address} ", await host.ShellAsync($"getent ahosts {peer.DnsName}"));
        }

        await FormClusterAsync(etcd, new Member(first, first.DnsName, first.IPv4), new(second, second.DnsName, second.IPv4));
        return [];
    };

    /// <summary>Starts both members. Our etcdctl then writes to one and reads from the other, by the same names.</summary>
    private static async Task FormClusterAsync(string etcd, Member first, Member second)
    {
        await Task.WhenAll(new[] { first, second }.Select((member, index) => member.Host.Start(etcd, $"--name=m{index}",
            $"--listen-client-urls=http://{member.Listens}:{member.Port}", $"--advertise-client-urls={member.ClientUrl}",
            $"--listen-peer-urls=http://{member.Listens}:{member.Port + 1}", $"--initial-advertise-peer-urls={member.PeerUrl}",
            $"--initial-cluster=m0={first.PeerUrl},m1={second.PeerUrl}").PrintedAsync("ready to serve client requests")));
        await first.Host.RetryAsync([Programs.Etcdctl, $"--endpoints={second.ClientUrl}", "put", "key", "value"]);
        Assert.Equal("key\nvalue\n",
            await second.Host.RetryAsync([Programs.Etcdctl, $"--endpoints={first.ClientUrl}", "get", "key"]));
    }

    private sealed record Member(BedHost Host, string Advertises, string Listens, int Port = 2379)
    {
        public string ClientUrl => $"http://{Advertises}:{Port}";

        public string PeerUrl => $"http://{Advertises}:{Port + 1}";
    }
}
