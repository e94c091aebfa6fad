using System.Text.Json.Nodes;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>The user "team" is far above its limit of one read byte per second.</summary>
[Collection("console")]
public sealed class ReadLimitCommandTests : IAsyncLifetime
{
    private EtcdTestCluster _cluster = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options => options.Flags["bcrypt-cost"] = "4");
        string[] setUp =
        [
            "user add root:p", "user grant-role root root", "user add team:p", "user grant-role team root", "user add other:p",
            $"put /a/1 {new string('v', 5000)}", "put /a/2 v", "put /a/3 v", "limit set user team --read-bytes-per-second=1B",
            "auth enable",
        ];
        foreach (string line in setUp)
        {
            Assert.Equal(0, (await RunAsync(line)).Code);
        }

        Assert.Equal(0, (await RunAsync("--user=team:p get /a/1")).Code);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("export /a/")]
    [InlineData("ls /a/")]
    public async Task A_bulk_reader_waits_until_the_limit_has_room(string line)
    {
        await using var root =
            new Client.EtcdClient(new Client.EtcdClientOptions { Endpoints = _cluster.Endpoints, User = "root", Password = "p" });
        Task<(int Code, string Output, string Error)> reading = RunAsync($"--user=team:p {line}");
        await Eventually.HoldsAsync(async () => reading.IsCompleted || (await root.ListLimitsAsync())[0].Refusals > 0);
        await root.SetLimitAsync(Client.LimitKind.ReadBytesPerSecond, "team", 1_000_000);

        (int code, string output, string error) = await reading;

        Assert.Equal(0, code);
        Assert.Contains("/a/3", output);
        Assert.Single(error.Split('\n'), each => each.StartsWith("Warning: waiting for a rate limit", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_list_fails_with_the_time_to_wait_and_shows_in_the_status_while_the_endpoint_stays_healthy()
    {
        Assert.Matches("try again in [0-9.]+s; user \"team\" is limited to 1 read bytes per second",
            (await RunAsync("--user=team:p get /a/ --prefix")).Error);
        Assert.Equal(0, (await RunAsync("--user=team:p endpoint health")).Code);

        JsonNode limit = JsonNode.Parse((await RunAsync("--user=team:p limit list -w json")).Output)!["limits"]![0]!;
        Assert.Equal(("read-bytes-per-second", 1), ((string?)limit["kind"], (int)limit["refusals"]!));
        await Eventually.HoldsAsync(async () => (await RunAsync("--user=root:p member status")).Output
            .Contains("The user \"team\" is at its limit of 1 read-bytes-per-second", StringComparison.Ordinal));
        string status = (await RunAsync("--user=other:p member status")).Output;
        Assert.Contains("Some users or prefixes are at their limits", status);
        Assert.DoesNotContain("team", status);
    }

    [Fact]
    public async Task The_limit_is_shown_exported_and_deleted_with_the_others_of_its_user()
    {
        await RunAsync("--user=root:p limit set user other --leases=1");
        Assert.Matches("^user \"team\" read-bytes-per-second: .*B of 1 B\n$",
            (await RunAsync("--user=root:p limit get user team")).Output);
        Assert.Contains("""{"user": "team", "read-bytes-per-second": 1}""", (await RunAsync("--user=root:p auth export")).Output);

        Assert.Equal("user \"team\" read-bytes-per-second: deleted\n",
            (await RunAsync("--user=root:p limit delete user team")).Output);
        Assert.Equal(0, (await RunAsync("--user=team:p get /a/ --prefix")).Code);
    }

    private Task<(int Code, string Output, string Error)> RunAsync(string line) =>
        InProcessEtcdctl.RunAsync([$"--endpoints={_cluster.Endpoints[0]}", "--command-timeout=1m", .. line.Split(' ')]);
}
