using System.Text.Json.Nodes;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class LimitCommandTests
{
    [Fact]
    public async Task The_list_sums_the_refusals_of_all_members_and_status_names_the_full_prefix()
    {
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync(3);
        string first = cluster.Endpoints[0];
        Assert.Equal((0, "prefix \"/a/\" keys: 0 of 1\n", ""), await RunAsync(first, "limit set prefix /a/ --keys=1"));
        await RunAsync(first, "put /a/1 v");
        foreach (string endpoint in cluster.Endpoints)
        {
            Assert.Equal((0, "v\n", ""), await RunAsync(endpoint, "get /a/1 --print-value-only"));
            Assert.Contains("is limited to 1 keys", (await RunAsync(endpoint, "put /a/2 v")).Error);
        }

        foreach (string command in (string[])["list", "get prefix /a/"])
        {
            JsonNode limit = JsonNode.Parse((await RunAsync(first, $"limit {command} -w json")).Output)!["limits"]![0]!;
            Assert.Equal((1, 3), ((int)limit["used"]!, (int)limit["refusals"]!));
        }

        string status = (await RunAsync(first, "member status")).Output;
        Assert.Single(status.Split('\n'), line => line.Contains("\"/a/\" is at its limit of 1 keys", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("0", true)]
    [InlineData("1h", false)]
    public async Task A_limit_of_bytes_comes_with_a_warning_if_nothing_compacts(string retention, bool warns)
    {
        await using EtcdTestCluster cluster =
            await EtcdTestCluster.StartAsync(configure: options => options.Flags["auto-compaction-retention"] = retention);

        (int code, string output, string error) = await RunAsync(cluster.Endpoints[0], "limit set prefix /a/ --bytes=1MB");

        Assert.Equal((0, "prefix \"/a/\" bytes: 0 B of 1.0 MB\n"), (code, output));
        Assert.Equal(warns, error.StartsWith("Warning: nothing compacts", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_cluster_of_Go_etcd_has_no_limits()
    {
        await using var cluster = new FakeCallCluster();
        await cluster.AddGoMemberAsync();
        Assert.Equal(
            (1, "", "Error: this server has no limits: use --endpoints with members that run a current version of Quorate\n"),
            await cluster.TryAsync("limit list"));
    }

    [Fact]
    public async Task Through_a_proxy_the_list_has_the_figures_of_one_member()
    {
        await using FakeServer proxy = await FakeServer.StartAsync(new ProxyMembers(), new FakeLimits());

        (int code, string output, string error) = await RunAsync(proxy.Endpoint, "limit get prefix a");

        Assert.Equal((0, "prefix \"a\" bytes: 5 B of 0 B\nprefix \"a\" keys: 5 of 0\n"), (code, output));
        Assert.StartsWith("The figures are those of one member", error);
    }

    private static Task<(int Code, string Output, string Error)> RunAsync(string endpoint, string line) =>
        InProcessEtcdctl.RunAsync([$"--endpoints={endpoint}", .. line.Split(' ')]);

    /// <summary>The member list of a gRPC proxy has no header.</summary>
    private sealed class ProxyMembers : Cluster.ClusterBase
    {
        public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context) =>
            Task.FromResult(new MemberListResponse());
    }
}
