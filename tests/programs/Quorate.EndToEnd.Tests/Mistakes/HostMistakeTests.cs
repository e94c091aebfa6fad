using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mistakes;

/// <summary>Mistakes that show only between hosts. Each host is a network namespace, with its own localhost.</summary>
[Interop]
public sealed class HostMistakeTests
{
    [Fact]
    public async Task A_member_on_localhost_takes_a_voter_on_another_host_once_it_has_an_address()
    {
        await using NamespaceNetwork network = await CreateNetworkAsync();
        await using var mistake = new Mistake("The only member has no peer flags, and a voter on another host is added");
        ClusterMember first = mistake.Add("m1", await network.AddHostAsync("192.168.10.11"));
        ClusterMember second = mistake.Add("m2", await network.AddHostAsync("192.168.10.12"));
        Ctl ctl = mistake.CtlOf(first);
        string[] add = ["member", "add", "m2", $"--peer-urls={second.Host.PeerUrl}"];
        await using RunningProgram alone = RunningProgram.Start(Programs.Etcd, ["--name=m1", $"--data-dir={first.DataDirectory}",
            $"--listen-client-urls={first.Host.ClientUrl}", $"--advertise-client-urls={first.Host.ClientUrl}"],
            first.Host.NetworkNamespace);
        await mistake.WriteKeysAsync(first);

        string error = (await ctl.TryAsync(add)).Error;

        mistake.AssertShownIn(error);
        Assert.Contains("first restart m1 with a URL that other hosts reach in --listen-peer-urls", error);
        await alone.StopAsync();
        first.Start(first.PeerEntry);
        await ctl.FollowAsync(error.Replace("=URL", $"={first.Host.PeerUrl}", StringComparison.Ordinal));
        second.Join(await ctl.RunAsync(add));
        await mistake.AssertMendedAsync();
    }

    [Fact]
    public async Task A_member_on_localhost_takes_a_voter_at_the_address_of_its_own_host()
    {
        await using NamespaceNetwork network = await CreateNetworkAsync();
        Host host = await network.AddHostAsync("192.168.10.11");
        await using var first = new ClusterMember("m1", host with { Address = "127.0.0.1" }, Programs.Etcd);
        await using var second = new ClusterMember("m2", host, Programs.Etcd);
        Ctl ctl = Mistake.PatientCtl(first.Host);
        first.Start(first.PeerEntry);
        await ctl.UntilAsync(_ => true, "put", "key", "before");

        second.Join(await ctl.RunAsync("member", "add", "m2", $"--peer-urls={host.PeerUrl}"));

        await ctl.UntilAsync(_ => true, "put", "key", "after");
    }

    [Fact]
    public async Task A_member_with_only_the_printed_variables_is_told_where_to_listen()
    {
        await using NamespaceNetwork network = await CreateNetworkAsync();
        await using var mistake = new Mistake("The new member was started with only the printed variables");
        ClusterMember first = mistake.Add("m1", await network.AddHostAsync("192.168.10.11"));
        await mistake.FoundAsync();
        ClusterMember second = mistake.Add("m2", await network.AddHostAsync("192.168.10.12"));
        Ctl ctl = mistake.CtlOf(first);
        string printed = await ctl.RunAsync("member", "add", "m2", $"--peer-urls={second.Host.PeerUrl}");
        Dictionary<string, string> variables = printed.Split('\n')
            .Where(line => line.StartsWith("ETCD_", StringComparison.Ordinal))
            .Select(line => line.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1].Trim('"'));
        await using RunningProgram bare = RunningProgram.Start(Programs.Etcd, [$"--data-dir={second.DataDirectory}"],
            second.Host.NetworkNamespace, variables);

        await Eventually.HoldsAsync(() => mistake.Matches(bare.Output), () => bare.Output);

        Assert.Contains($"`--listen-peer-urls={second.Host.PeerUrl}`", bare.Output, StringComparison.Ordinal);
        await bare.PrintedAsync("ready to serve client requests");
        string status = "";
        await Eventually.HoldsAsync(async () => (status = (await ctl.TryAsync("member", "status")).Output)
            .Contains("its --listen-peer-urls lacks that address", StringComparison.Ordinal), () => status);
        await bare.StopAsync();
        second.Start(mistake.Cluster.InitialCluster, "existing");
        await mistake.AssertMendedAsync();
    }

    [Fact]
    public async Task A_learner_behind_a_link_that_drops_large_packets_is_a_fault_until_they_pass()
    {
        await using NamespaceNetwork network = await CreateNetworkAsync();
        await using var mistake = new Mistake("The network drops large packets, as with a wrong MTU");
        ClusterMember first = mistake.Add("m1", await network.AddHostAsync("192.168.10.11"));
        await mistake.FoundAsync();
        ClusterMember learner = mistake.Add("m2", await network.AddHostAsync("192.168.10.12"));
        Ctl ctl = mistake.CtlOf(first);
        await ctl.RunAsync("put", "large", new string('x', 20_000));
        await NftAsync("add table inet mtu; add chain inet mtu in { type filter hook input priority 0; }; "
            + "add rule inet mtu in meta length > 1300 drop");
        learner.Join(await ctl.RunAsync("member", "add", "m2", "--learner", $"--peer-urls={learner.Host.PeerUrl}"));

        Assert.Contains("MTU", await mistake.ShownByStatusAsync(first), StringComparison.Ordinal);

        await NftAsync("delete table inet mtu");
        await ctl.UntilAsync(_ => true, "member", "promote", "m2");
        await mistake.AssertMendedAsync();

        Task NftAsync(string command) =>
            Command.OutputAsync("ip", ["netns", "exec", learner.Host.NetworkNamespace!, "nft", command]);
    }

    private static Task<NamespaceNetwork> CreateNetworkAsync()
    {
        Needs.Require(NamespaceNetwork.IsPossible && File.Exists("/usr/sbin/nft"),
            "network namespaces need root, iproute2 and nftables");
        return NamespaceNetwork.CreateAsync();
    }
}
