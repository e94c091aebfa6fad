using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Adds and removes a member in a cluster of Go etcd and Quorate members, with mutual TLS and auth. Go's etcdctl adds and removes
/// a Quorate member, and Quorate's etcdctl does the same with a Go etcd member.
/// </summary>
[Interop]
public sealed partial class MixedStoryTests : IDisposable
{
    private readonly CertifiedMembers _certified = new();

    public void Dispose() => _certified.Dispose();

    /// <summary>The cluster has Go etcd and Quorate members, and uses TLS and auth.</summary>
    [Theory]
    [GoReleases]
    public async Task The_Go_and_the_Quorate_etcdctl_can_both_add_and_remove_a_member_of_a_mixed_cluster(string release)
    {
        var go = GoEtcd.Of(release);
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        await using NamespaceNetwork network = await NamespaceNetwork.CreateAsync();
        var members = new List<ClusterMember>();
        foreach ((string address, string program) in ((string, string)[])
            [("192.168.10.109", go.Etcd), ("192.168.10.110", Programs.Etcd), ("192.168.10.114", go.Etcd)])
        {
            members.Add(_certified.Make($"etcd0{members.Count + 1}", await network.AddHostAsync(address), go.Minor, program));
        }

        Host fourthHost = await network.AddHostAsync("192.168.10.117");
        string initialCluster = string.Join(',', members.Select(member => member.PeerEntry));
        members.ForEach(member => member.Start(initialCluster));
        var gos = new Ctl(go.Etcdctl, Ctl.EndpointsOf(members), network.Switch)
        {
            // On a busy machine a command may exceed the default timeout of five seconds.
            Options = [.. _certified.ClientFlags, "--command-timeout=60s", "--dial-timeout=30s"],
        };
        try
        {
            await gos.UntilAsync(output => Count(output) == 3, "member", "list");
            await CertifiedMembers.EnableUsersAsync(gos);
            Assert.NotEqual(0, (await gos.TryAsync("put", "without", "a user")).ExitCode);
            Ctl alice = gos with { Options = [.. gos.Options, "--user=alice:known"] };
            gos = gos with { Options = [.. gos.Options, "--user=root:secret"] };
            await (gos with { Endpoints = members[1].Host.ClientUrl }).RunAsync("user", "add", "alice:known");
            foreach (ClusterMember member in members)
            {
                Ctl one = alice with { Endpoints = member.Host.ClientUrl };
                Assert.Contains("User: alice", await one.UntilAsync(_ => true, "user", "get", "alice"), StringComparison.Ordinal);
            }

            await RunAsync(gos, members, _certified.Make("etcd04", fourthHost, go.Minor, Programs.Etcd));
            await RunAsync(gos with { Program = Programs.Etcdctl }, members,
                _certified.Make("etcd04", fourthHost, go.Minor, go.Etcd));
        }
        finally
        {
            foreach (ClusterMember member in members)
            {
                await member.DisposeAsync();
            }
        }
    }

    /// <summary>Adds and starts a fourth member, writes through every member, and removes the fourth again.</summary>
    private static async Task RunAsync(Ctl ctl, List<ClusterMember> three, ClusterMember fourth)
    {
        await using ClusterMember _ = fourth;
        string table = GoEtcd.WithAsciiTables(await ctl.RunAsync("--write-out=table", "member", "list"));
        Assert.Contains("|  NAME  |", table, StringComparison.Ordinal);
        string added = await ctl.UntilAsync(_ => true, "member", "add", fourth.Name, $"--peer-urls={fourth.Host.PeerUrl}");
        string id = Added().Match(added).Groups["id"].Value;
        fourth.Start(Added().Match(added).Groups["cluster"].Value, "existing");
        await ctl.UntilAsync(output => Count(output) == 4, "member", "list");
        foreach (ClusterMember member in three.Append(fourth))
        {
            Ctl one = ctl with { Endpoints = member.Host.ClientUrl };
            Assert.Equal("OK\n", await one.UntilAsync(_ => true, "put", $"through {member.Name}", id));
            Assert.Equal($"through {member.Name}\n{id}\n", await ctl.RunAsync("get", $"through {member.Name}"));
        }

        Assert.Contains($" {id} removed from cluster ", await ctl.RunAsync("member", "remove", id), StringComparison.Ordinal);
        await fourth.Program!.ExitAsync();
        Assert.Equal(3, Count(await ctl.RunAsync("member", "list")));
    }

    /// <summary>Counts the started members in the output of "member list".</summary>
    private static int Count(string list) => list.Split('\n')
        .Count(line => line.Contains(", started, ", StringComparison.Ordinal));

    [GeneratedRegex("^Member +(?<id>[0-9a-f]+) added(.|\n)*ETCD_INITIAL_CLUSTER=\"(?<cluster>[^\"]*)\"")]
    private static partial Regex Added();
}
