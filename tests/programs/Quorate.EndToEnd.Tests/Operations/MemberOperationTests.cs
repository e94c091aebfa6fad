using Quorate.Client;
using Quorate.EndToEnd.Tests.Mixed;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// The table of member operations: each one with each login, at the leader and at a follower, and with Go etcd in either role.
/// Every command has one endpoint and one attempt, so a cell that needs a timeout fails. QUORATE_FULL_SIZE=1 selects all rows.
/// </summary>
public sealed class MemberOperationTests
{
    private const string Wait = "--wait=2m";

    private static readonly bool s_isFull = TestSize.Of(usual: 0, full: 1) == 1;

    public static MatrixTheoryData<Login, bool> OwnRows =>
        s_isFull ? new(Enum.GetValues<Login>(), [true, false]) : new([Login.Profile], [false]);

    public static TheoryData<string, Login, bool, bool> MixedRows => !s_isFull || GoEtcd.All.Count == 0
        ? new() { { $"{GoEtcd.All.LastOrDefault()?.Version}", Login.Certificate, true, false } }
        : [.. from go in GoEtcd.All
              from login in Enum.GetValues<Login>().Except([Login.Profile])
              from cell in ((bool GoLeads, bool AtLeader)[])[(true, true), (true, false), (false, false)]
              select ($"{go.Version}", login, cell.GoLeads, cell.AtLeader)];

    [Theory]
    [MemberData(nameof(OwnRows))]
    public async Task All_member_operations_work(Login login, bool atLeader)
    {
        await using var site = new MemberOperationSite(login, "3.7");
        await site.StartAsync(Programs.Etcd, Programs.Etcd, Programs.Etcd);
        await OperateAsync(site, atLeader, forwarded: [EtcdErrorKind.MemberNotLearner]);
    }

    /// <param name="goLeads">Whether Go etcd is the leader, or else the follower that is called.</param>
    [Theory]
    [Interop]
    [MemberData(nameof(MixedRows))]
    public async Task All_member_operations_work_beside_Go_etcd(string release, Login login, bool goLeads, bool atLeader)
    {
        var go = GoEtcd.Of(release);
        await using var site = new MemberOperationSite(login, go.Minor);
        await site.StartAsync(goLeads ? [go.Etcd, Programs.Etcd, go.Etcd] : [Programs.Etcd, go.Etcd, go.Etcd]);

        // Only some patch releases read a forwarded token. What a Go follower does with other clients is not Quorate's matter.
        EtcdErrorKind[] forwarded = login switch
        {
            _ when !goLeads => [],
            _ when atLeader || login == Login.None => [EtcdErrorKind.MemberNotLearner],
            Login.Certificate => [EtcdErrorKind.NotLeader],
            _ => [EtcdErrorKind.MemberNotLearner, EtcdErrorKind.NotLeader],
        };
        await OperateAsync(site, atLeader, forwarded);
    }

    /// <summary>Makes the first member the leader, and calls it or the second. The third is replaced.</summary>
    /// <param name="forwarded">How the called member may answer a bare request to promote a voter; empty for no request.</param>
    private static async Task OperateAsync(MemberOperationSite site, bool atLeader, EtcdErrorKind[] forwarded)
    {
        (ClusterMember leader, ClusterMember follower, ClusterMember old) = (site.Members[0], site.Members[1], site.Members[2]);
        Ctl all = site.At(leader, follower, old), ctl = site.At(atLeader ? leader : follower);
        await all.UntilAsync(_ => true, "move-leader", leader.Name);
        Assert.Equal(3, (await ListAsync(ctl)).Length);

        if (forwarded.Length > 0)
        {
            await using EtcdClient client = site.Connect(atLeader ? leader : follower);
            var request = new MemberPromoteRequest { ID = Convert.ToUInt64(await MixedClusters.IdAsync(ctl, old), 16) };
            EtcdException refusal = await Assert.ThrowsAsync<EtcdException>(() => client.CallAsync(
                (calls, options) => new Cluster.ClusterClient(calls).MemberPromoteAsync(request, options), isRead: false));
            Assert.True(forwarded.Contains(refusal.Kind), $"{refusal}");
        }

        ClusterMember added = site.Create(Programs.Etcd);
        await ctl.RunAsync("member", "add", added.Name, "--learner", $"--peer-urls={added.Host.PeerUrl}", Wait);
        added.Start(string.Join(',', site.Members.Select(member => member.PeerEntry)), "existing");
        await ctl.UntilAsync(list => list.Contains(added.Host.ClientUrl, StringComparison.Ordinal), "member", "list");
        AssertNoTimeout(await ctl.TryAsync("member", "promote", added.Name, Wait));
        await ctl.UntilAsync(list => !list.Contains("true", StringComparison.Ordinal), "member", "list");

        string further = added.Host.PeerUrl.Replace(":2380", ":2381", StringComparison.Ordinal);
        await ctl.RunAsync("member", "update", added.Name, $"--peer-urls={added.Host.PeerUrl},{further}");
        Assert.Contains(further, await ctl.RunAsync("member", "list"));
        AssertNoTimeout(await ctl.TryAsync("member", "remove", added.Name, Wait));
        await added.Program!.ExitAsync();

        ClusterMember successor = site.Create(Programs.Etcd);
        Task<Command> replacing = ctl.TryAsync(
            "member", "replace", old.Name, $"--name={successor.Name}", $"--peer-urls={successor.Host.PeerUrl}", Wait);
        await ctl.UntilAsync(list => replacing.IsCompleted || list.Contains(successor.Host.PeerUrl, StringComparison.Ordinal),
            "member", "list");
        successor.Start(string.Join(',', site.Members.Except([added]).Select(member => member.PeerEntry)), "existing");
        AssertNoTimeout(await replacing);
        await old.Program!.ExitAsync();
        Assert.Equal([leader.Name, follower.Name, successor.Name], await ListAsync(ctl));

        // As with etcd's tool, the leader must be among the endpoints.
        if (!atLeader)
        {
            Assert.Contains("no leader endpoint given", (await ctl.TryAsync("move-leader", successor.Name)).Error);
            ctl = site.At(follower, leader);
        }

        Assert.StartsWith("Leadership transferred", await ctl.RunAsync("move-leader", successor.Name));
    }

    private static async Task<string[]> ListAsync(Ctl ctl) =>
    [
        .. (await ctl.RunAsync("member", "list")).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => line.Split(", ")[2]).Order(StringComparer.Ordinal),
    ];

    /// <summary>A command that waits repeats some calls itself, but prints why.</summary>
    private static void AssertNoTimeout(Command command)
    {
        Assert.True(command.ExitCode == 0, $"{command}");
        Assert.DoesNotMatch("timed out|deadline exceeded", command.Output + command.Error);
    }
}
