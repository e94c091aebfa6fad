using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>Proxies that listen on a host name, whose first address may be an IPv6 address.</summary>
[Interop]
public sealed class ListenNameTests
{
    [Theory]
    [InlineData("gateway", "localhost", "127.0.0.1")]
    [InlineData("grpc-proxy", "laptop", "127.0.1.1")]
    public Task A_proxy_listens_on_the_IPv4_address_of_a_name(string proxy, string name, string address) =>
        Comparison.AssertNoWorseAsync(async (bed, etcd) =>
        {
            BedHost host = await bed.AddHostAsync("laptop", 10);
            await host.Start(etcd).PrintedAsync("serving client traffic");
            host.Start(etcd, proxy, "start", "--endpoints=localhost:2379", $"--listen-addr={name}:23790");
            Assert.Equal("OK\n", await host.RetryAsync([Programs.Etcdctl, $"--endpoints={address}:23790", "put", "k", "v"]));
            return [];
        });
}
