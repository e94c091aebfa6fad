using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stories;

public sealed class SocketPeersTests
{
    [Fact]
    public async Task Members_replicate_over_Unix_sockets()
    {
        Host[] hosts = [.. Host.Loopbacks(3).Select(host => host with { PeerSocket = $"peer-{host.Address}" })];
        try
        {
            await using TestCluster cluster = await TestCluster.StartAsync(hosts, [Programs.Etcd, Programs.Etcd, Programs.Etcd]);
            await Ctl.To(cluster.Members[0]).RunAsync("put", "through", "sockets");
            Assert.Equal("through\nsockets\n", await Ctl.To(cluster.Members[2]).RunAsync("get", "through"));
        }
        finally
        {
            Array.ForEach(hosts, host => File.Delete($"{host.PeerSocket}:2380"));
        }
    }

    [Theory]
    [InlineData("")]
    [GoReleases(From = "3.5")]
    public async Task Members_replicate_over_Unix_sockets_with_TLS(string release)
    {
        string other = release.Length == 0 ? Programs.Etcd : GoEtcd.Of(release).Etcd;
        string folder = Directory.CreateTempSubdirectory("quorate-tls-").FullName;
        Host[] hosts = [.. Host.Loopbacks(2).Select(host => host with { PeerSocket = host.Address, SocketScheme = "unixs" })];
        try
        {
            using var authority = new TestAuthority(folder);
            await using var cluster = new TestCluster();
            foreach ((Host host, string program) in hosts.Zip([Programs.Etcd, other]))
            {
                var member = new ClusterMember($"m{cluster.Members.Count}", host, program);
                authority.Sign(member.Name, System.Net.IPAddress.Parse(host.Address)).Dispose();

                // Go etcd must skip its check of a peer's IP address against the peer's certificate, because a Unix socket
                // connection has no IP address.
                member.ExtraArguments.AddRange([$"--peer-cert-file={folder}/{member.Name}.crt", "--peer-client-cert-auth",
                    $"--peer-key-file={folder}/{member.Name}.key", $"--peer-trusted-ca-file={authority.CaFile}",
                    .. program == Programs.Etcd ? [] : (string[])[GoEtcd.Of(release).SkipPeerSanFlag]]);
                cluster.Members.Add(member);
            }

            cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
            await cluster.HealthyAsync();
            await Ctl.To(cluster.Members[0]).RunAsync("put", "through", "sockets");
            Assert.Equal("through\nsockets\n", await Ctl.To(cluster.Members[1]).RunAsync("get", "through"));
        }
        finally
        {
            Array.ForEach(hosts, host => File.Delete($"{host.PeerSocket}:2380"));
            Directory.Delete(folder, recursive: true);
        }
    }
}
