using Quorate.EndToEnd.Tests.Processes;
using Quorate.Server.Tests.Security;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Members on three hosts, and their clients, discover the cluster through DNS SRV records alone.</summary>
public sealed class ServiceRecordTests
{
    private const string Domain = "example.org";
    private const string NameServer = "/usr/sbin/dnsmasq";

    [Theory]
    [Interop]
    [InlineData("http", "")]
    [InlineData("https", "blue")]
    public async Task Members_and_clients_discover_the_cluster_through_SRV_records(string scheme, string service)
    {
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        Needs.Require(File.Exists(NameServer), "dnsmasq is not at hand");
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        using var authority = new TestAuthority(folder.FullName);
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        string ending = (scheme == "https" ? "-ssl" : "") + (service.Length > 0 ? "-" + service : "");
        List<string> records = [];
        List<(string Name, Host Host)> members = [];
        foreach (string address in (string[])["192.168.10.109", "192.168.10.110", "192.168.10.114"])
        {
            string name = $"m{members.Count + 1}";
            members.Add((name, await network.AddHostAsync(address)));
            authority.Sign(name, host: $"{name}.{Domain}").Dispose();
            records.AddRange([$"--host-record={name}.{Domain},{address}",
                $"--srv-host=_etcd-server{ending}._tcp.{Domain},{name}.{Domain},2380",
                $"--srv-host=_etcd-client{ending}._tcp.{Domain},{name}.{Domain},2379"]);
        }

        await using RunningProgram names = await network.ServeNamesAsync(NameServer, records);
        string[] discovery = [$"--discovery-srv={Domain}", $"--discovery-srv-name={service}"];
        RunningProgram[] running = [.. members.Select(member => RunningProgram.Start(Programs.Etcd,
        [
            "--name", member.Name, "--data-dir", Path.Combine(folder.FullName, member.Name), .. discovery,
            "--initial-advertise-peer-urls", $"{scheme}://{member.Name}.{Domain}:2380", "--listen-peer-urls",
                $"{scheme}://{member.Host.Address}:2380",
            "--advertise-client-urls", $"{scheme}://{member.Name}.{Domain}:2379", "--listen-client-urls",
                $"{scheme}://{member.Host.Address}:2379",
            .. scheme == "https" ? Certificates(member.Name, "").Concat(Certificates(member.Name, "peer-")) : [],
        ], member.Host.NetworkNamespace))];
        try
        {
            foreach (RunningProgram member in running)
            {
                await Eventually.HoldsAsync(() => Task.FromResult(
                    member.Output.Contains("ready to serve client requests", StringComparison.Ordinal)),
                    () => member.Output);
            }

            // No member listens on etcdctl's default endpoint in this network namespace, so etcdctl must use the SRV records.
            string[] trust = scheme == "https" ? [$"--cacert={authority.CaFile}", $"--cert={FileOf("m1")}.crt",
                $"--key={FileOf("m1")}.key"] : [];
            string list = await Command.OutputAsync("ip",
                ["netns", "exec", network.Switch, Programs.Etcdctl, .. discovery, .. trust, "--command-timeout=30s",
                    "--dial-timeout=30s", "member", "list"]);
            Assert.All(members, member => Assert.Contains(
                $"{member.Name}, {scheme}://{member.Name}.{Domain}:2380, {scheme}://{member.Name}.{Domain}:2379, false\n", list));
        }
        finally
        {
            await Task.WhenAll(running.Select(member => member.DisposeAsync().AsTask()));
            folder.Delete(recursive: true);
        }

        string FileOf(string name) => Path.Combine(folder.FullName, name);

        string[] Certificates(string name, string prefix) =>
            [$"--{prefix}cert-file={FileOf(name)}.crt", $"--{prefix}key-file={FileOf(name)}.key",
            $"--{prefix}trusted-ca-file={authority.CaFile}", $"--{prefix}client-cert-auth"];
    }
}
