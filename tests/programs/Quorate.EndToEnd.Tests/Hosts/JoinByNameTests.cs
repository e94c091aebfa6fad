using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>Members with a cluster secret whose --join lists host names.</summary>
[Interop]
public sealed class JoinByNameTests
{
    private const string Voter = "this member is a voter of its cluster";

    private static readonly string[] s_etcdctl =
        [Programs.Etcdctl, "--cluster-secret=cluster.secret", "--dial-timeout=20s", "--command-timeout=20s"];

    [Fact]
    public async Task The_members_find_each_other_at_new_addresses_and_one_name_reaches_the_leader()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        BedHost[] hosts = await CreateHostsAsync(bed, 3);
        string join = $"--join={string.Join(',', hosts.Select(host => host.DnsName))}";
        string[] ctl = [.. s_etcdctl, $"--endpoints={TestBed.ServiceName}"];
        RunningProgram[] members = [.. hosts.Select(host => Start(host, join))];
        await Task.WhenAll(members.Select(member => member.PrintedAsync("looking for its cluster")));
        hosts[0].Start([.. s_etcdctl, $"--endpoints={hosts[0].DnsName}", "cluster", "init"]);
        foreach (RunningProgram member in members)
        {
            await member.PrintedAsync(Voter);
        }

        string list = await hosts[0].RetryAsync([.. ctl, "member", "list"]);
        Assert.All(hosts, host => Assert.Contains($"https://{host.DnsName}:2380", list));
        await hosts[0].RetryAsync([.. ctl, "put", "key", "value"]);
        await Task.WhenAll(members.Select(member => member.StopAsync()));
        foreach (BedHost host in hosts)
        {
            await bed.MoveAsync(host, host.Number + 100);
        }

        await Task.WhenAll(hosts.Select(host => Start(host, join).PrintedAsync(Voter)));

        Assert.Equal("key\nvalue\n", await hosts[0].RetryAsync([.. ctl, "get", "key"]));
        foreach (BedHost host in hosts)
        {
            Assert.StartsWith("Leadership transferred", (await hosts[0].RunAsync([.. ctl, "move-leader", host.Name])).Output);
        }

        Assert.Contains("has 3 addresses", (await hosts[0].RunAsync([.. ctl, "endpoint", "health"])).Error);
    }

    [Fact]
    public async Task A_member_keeps_the_address_that_the_cluster_lists_and_a_copy_with_the_same_name_is_refused()
    {
        await using TestBed bed = await TestBed.CreateAsync();
        BedHost[] hosts = await CreateHostsAsync(bed, 4);
        (BedHost first, BedHost added, BedHost debian, BedHost copy) = (hosts[0], hosts[1], hosts[2], hosts[3]);
        string join = $"--join={first.DnsName},{added.DnsName},{debian.DnsName}";
        string[] ctl = [.. s_etcdctl, $"--endpoints={first.IPv4}"];
        Start(first, $"--join={first.IPv4}");
        await first.RetryAsync([.. ctl, "cluster", "init"]);
        await first.RetryAsync([.. ctl, "member", "add", added.Name, "--learner", $"--peer-urls=https://{added.IPv4}:2380"]);
        await Start(added, join).PrintedAsync(Voter);
        foreach (BedHost host in (BedHost[])[debian, copy])
        {
            await File.AppendAllLinesAsync(host.HostsFile, [$"127.0.1.1 {debian.DnsName}"]);
        }

        RunningProgram original = Start(debian, join);
        await original.PrintedAsync(Voter);
        await original.StopAsync();
        await debian.ShellAsync($"cp -a {debian.Name}.etcd '{copy.Folder}'");
        await Start(debian, join).PrintedAsync(Voter);

        await copy.Start(Programs.Etcd, $"--name={debian.Name}", "--cluster-secret=cluster.secret", join)
            .PrintedAsync("is a copy of the data of");
        Assert.Equal([$"https://{first.IPv4}:2380", $"https://{added.IPv4}:2380", $"https://{debian.DnsName}:2380"],
            (await first.RetryAsync([.. ctl, "member", "list"])).TrimEnd().Split('\n').Select(line => line.Split(", "))
                .OrderBy(cells => cells[2]).Select(cells => cells[3]));
    }

    private static async Task<BedHost[]> CreateHostsAsync(TestBed bed, int count)
    {
        List<BedHost> hosts = [];
        for (int number = 1; number <= count; number++)
        {
            hosts.Add(await bed.AddHostAsync($"h{number}", 10 + number, isServer: true));
            await hosts[^1].ShellAsync(number == 1 ? $"'{Programs.Etcdctl}' cluster secret new cluster.secret"
                : $"cp '{hosts[0].Folder}/cluster.secret' .");
        }

        return [.. hosts];
    }

    private static RunningProgram Start(BedHost host, string join) =>
        host.Start(Programs.Etcd, $"--name={host.Name}", "--cluster-secret=cluster.secret", join);
}
