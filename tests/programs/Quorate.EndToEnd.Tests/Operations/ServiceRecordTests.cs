using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Members on three hosts, and their clients, discover the cluster through DNS SRV records alone.</summary>
public sealed class ServiceRecordTests
{
    [Theory]
    [Interop]
    [InlineData("http", "")]
    [InlineData("https", "blue")]
    public async Task Members_and_clients_discover_the_cluster_through_SRV_records(string scheme, string service)
    {
        await using TestBed bed = await TestBed.CreateAsync();
        using var authority = new TestAuthority(bed.Folder);
        string ending = (scheme == "https" ? "-ssl" : "") + (service.Length > 0 ? "-" + service : "");
        BedHost client = await bed.AddHostAsync("client", 2);
        List<BedHost> members = [];
        foreach (int number in (int[])[109, 110, 114])
        {
            BedHost member = await bed.AddHostAsync($"m{members.Count + 1}", number, isServer: true);
            members.Add(member);
            authority.Sign(member.Name, host: member.DnsName).Dispose();
            await bed.AddRecordsAsync([$"--srv-host=_etcd-server{ending}._tcp.{TestBed.Domain},{member.DnsName},2380",
                $"--srv-host=_etcd-client{ending}._tcp.{TestBed.Domain},{member.DnsName},2379"]);
        }

        string[] discovery = [$"--discovery-srv={TestBed.Domain}", $"--discovery-srv-name={service}"];
        await Task.WhenAll(members.Select(member => member.Start(
        [
            Programs.Etcd, $"--name={member.Name}", .. discovery,
            $"--initial-advertise-peer-urls={scheme}://{member.DnsName}:2380",
            $"--listen-peer-urls={scheme}://{member.IPv4}:2380",
            $"--advertise-client-urls={scheme}://{member.DnsName}:2379",
            $"--listen-client-urls={scheme}://{member.IPv4}:2379",
            .. scheme == "https" ? Certificates(member.Name, "").Concat(Certificates(member.Name, "peer-")) : [],
        ]).PrintedAsync("ready to serve client requests")));

        // No member listens on etcdctl's default endpoint on this host, so etcdctl must use the SRV records.
        string[] trust = scheme == "https" ? [$"--cacert={authority.CaFile}", $"--cert={FileOf("m1")}.crt",
            $"--key={FileOf("m1")}.key"] : [];
        Command list = await client.RunAsync(
            [Programs.Etcdctl, .. discovery, .. trust, "--command-timeout=30s", "--dial-timeout=30s", "member", "list"]);
        Assert.True(list.ExitCode == 0, list.Error);
        Assert.All(members, member => Assert.Contains(
            $"{member.Name}, {scheme}://{member.DnsName}:2380, {scheme}://{member.DnsName}:2379, false\n", list.Output));

        string FileOf(string name) => Path.Combine(bed.Folder, name);

        string[] Certificates(string name, string prefix) =>
            [$"--{prefix}cert-file={FileOf(name)}.crt", $"--{prefix}key-file={FileOf(name)}.key",
            $"--{prefix}trusted-ca-file={authority.CaFile}", $"--{prefix}client-cert-auth"];
    }
}
