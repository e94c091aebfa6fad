using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stories;

/// <summary>
/// The project's basic scenario: three members run on three hosts, and a fourth is added and removed, first with etcdctl
/// and then with the client library. In network namespaces the addresses are fixed, so the member and cluster IDs are
/// checked too.
/// </summary>
public sealed partial class FoundingStory
{
    private static readonly string[] s_addresses = ["192.168.10.109", "192.168.10.110", "192.168.10.114", "192.168.10.117"];

    /// <summary>The scenario adds a fourth member to the cluster and removes that member again.</summary>
    [Fact]
    [Interop]
    public async Task Member_and_cluster_IDs_match_hard_coded_values_when_the_members_have_fixed_IP_addresses()
    {
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        var hosts = new List<Host>();
        foreach (string address in s_addresses)
        {
            hosts.Add(await network.AddHostAsync(address));
        }

        await RunAsync([.. hosts], network.Switch, Programs.Etcdctl,
            ["238906d2949aadeb", "e90298bdbb087f01", "4c2e39c28a58c9a7"], "27dde2dbe9446588");
    }

    [Fact]
    public async Task A_fourth_member_can_be_added_to_and_removed_from_a_cluster_on_loopback_addresses() =>
        await RunAsync(Host.Loopbacks(4), null, Programs.Etcdctl, null, null);

    [Theory]
    [GoReleases]
    public async Task A_fourth_member_is_added_and_removed_with_the_etcdctl_of_Go_etcd(string release) =>
        await RunAsync(Host.Loopbacks(4), null, GoEtcd.Of(release).Etcdctl, null, null);

    private static async Task RunAsync(Host[] hosts, string? clientNamespace, string etcdctl, string[]? ids, string? clusterId)
    {
        await using var first = new ClusterMember("etcd01", hosts[0], Programs.Etcd);
        await using var second = new ClusterMember("etcd02", hosts[1], Programs.Etcd);
        await using var third = new ClusterMember("etcd03", hosts[2], Programs.Etcd);
        await using var fourth = new ClusterMember("etcd04", hosts[3], Programs.Etcd);
        ClusterMember[] three = [first, second, third];
        string initialCluster = string.Join(',', three.Select(member => member.PeerEntry));
        foreach (ClusterMember member in three)
        {
            member.Start(initialCluster);
        }

        var ctl = new Ctl(etcdctl, Ctl.EndpointsOf(three), clientNamespace);
        string table = await ctl.UntilAsync(output => HasStarted(output, 3), "--write-out=table", "member", "list");
        string[][] rows = Rows(table);
        Assert.Contains("|        ID        | STATUS  |  NAME  |", GoEtcd.WithAsciiTables(table), StringComparison.Ordinal);
        Assert.Equal(["etcd01", "etcd02", "etcd03"], rows.Select(row => row[2]).Order());
        foreach (ClusterMember member in three)
        {
            string[] row = rows.Single(row => row[2] == member.Name);
            Assert.Equal(["started", member.Name, member.Host.PeerUrl, member.Host.ClientUrl, "false"], row[1..]);
        }

        if (ids is not null)
        {
            Assert.Equal(ids, three.Select(member => rows.Single(row => row[2] == member.Name)[0]));
        }

        Assert.Equal("OK\n", await ctl.RunAsync("put", "before", "the fourth"));

        // Retry, because "member add" fails with "unhealthy cluster" until the members have been connected for five
        // seconds.
        string added = await ctl.UntilAsync(_ => true, "member", "add", "etcd04", $"--peer-urls={fourth.Host.PeerUrl}");
        Match addition = Added().Match(added);
        Assert.True(addition.Success, added);
        string id = addition.Groups["id"].Value;
        if (clusterId is not null)
        {
            Assert.Equal(clusterId, addition.Groups["cluster"].Value);
        }

        Assert.Contains("ETCD_NAME=\"etcd04\"\n", added, StringComparison.Ordinal);
        Assert.Contains($"ETCD_INITIAL_ADVERTISE_PEER_URLS=\"{fourth.Host.PeerUrl}\"\n", added, StringComparison.Ordinal);
        Assert.Contains("ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n", added, StringComparison.Ordinal);
        string grown = InitialCluster().Match(added).Groups[1].Value;
        Assert.Equal(three.Append(fourth).Select(member => member.PeerEntry).Order(), grown.Split(',').Order());

        rows = Rows(await ctl.RunAsync("--write-out=table", "member", "list"));
        Assert.Equal([id, "unstarted", "", fourth.Host.PeerUrl, "", "false"], rows.Single(row => row[0] == id));

        fourth.Start(grown, "existing");
        rows = Rows(await ctl.UntilAsync(output => HasStarted(output, 4), "--write-out=table", "member", "list"));
        Assert.Equal([id, "started", "etcd04", fourth.Host.PeerUrl, fourth.Host.ClientUrl, "false"],
            rows.Single(row => row[0] == id));

        foreach (ClusterMember member in three.Append(fourth))
        {
            var one = new Ctl(etcdctl, member.Host.ClientUrl, clientNamespace);
            Assert.Equal("before\nthe fourth\n", await one.UntilAsync(output => output.Length > 0, "get", "before"));
            Assert.Equal("OK\n", await one.RunAsync("put", $"through {member.Name}", member.Name));
            Assert.Equal($"through {member.Name}\n{member.Name}\n", await ctl.RunAsync("get", $"through {member.Name}"));
        }

        string removed = await ctl.RunAsync("member", "remove", id);
        Assert.Matches($"^Member +{id} removed from cluster +[0-9a-f]+\n$", removed);
        await fourth.Program!.ExitAsync();
        Assert.Equal(3, Rows(await ctl.RunAsync("--write-out=table", "member", "list")).Length);
        Assert.Equal("OK\n", await ctl.RunAsync("put", "after", "the fourth"));
        await ByProgramAsync(three, fourth.Host, clientNamespace);
    }

    /// <summary>Runs the MemberManagement sample, which adds and removes a member with the client library.</summary>
    private static async Task ByProgramAsync(ClusterMember[] three, Host added, string? clientNamespace)
    {
        string program = Programs.Sample("MemberManagement");
        string output = await RunAsync(Ctl.EndpointsOf(three), added.PeerUrl);
        string[][] lists = [.. output.Split("members:\n", StringSplitOptions.RemoveEmptyEntries)[0].Split("after the ")
            .Select(part => part.Split('\n').Where(line => line.StartsWith("  ", StringComparison.Ordinal)).Order().ToArray())];
        Assert.Equal([3, 4, 3], lists.Select(list => list.Length));
        Assert.Equal(lists[0], lists[2]);
        string newcomer = Assert.Single(lists[1].Except(lists[0]));
        Assert.EndsWith($"(unstarted) peers={added.PeerUrl} clients=", newcomer);
        foreach (ClusterMember member in three)
        {
            Assert.Contains(lists[0], line => line.EndsWith(
                $" {member.Name} peers={member.Host.PeerUrl} clients={member.Host.ClientUrl}",
                StringComparison.Ordinal));
        }

        Assert.EndsWith($"done: lead {three[1].Name}\n", await RunAsync(Ctl.EndpointsOf(three), "lead", three[1].Name));

        Task<string> RunAsync(params string[] arguments) => clientNamespace is null ? Command.OutputAsync(program, arguments)
            : Command.OutputAsync("ip", ["netns", "exec", clientNamespace, program, .. arguments]);
    }

    /// <summary>
    /// Whether "member list" shows the given number of members, all started and with client URLs. The status alone is not enough,
    /// because members from --initial-cluster are always listed as started.
    /// </summary>
    private static bool HasStarted(string table, int members) => Rows(table) is { } rows && rows.Length == members
        && rows.All(row => row[1] == "started" && row[4].Length > 0);

    private static string[][] Rows(string table) =>
        [.. GoEtcd.WithAsciiTables(table).Split('\n').Where(line => line.StartsWith('|')).Skip(1)
            .Select(line => line.Trim('|').Split('|').Select(cell => cell.Trim()).ToArray())];

    [GeneratedRegex("^Member +(?<id>[0-9a-f]+) added to cluster +(?<cluster>[0-9a-f]+)\n")]
    private static partial Regex Added();

    [GeneratedRegex("ETCD_INITIAL_CLUSTER=\"([^\"]*)\"")]
    private static partial Regex InitialCluster();
}
