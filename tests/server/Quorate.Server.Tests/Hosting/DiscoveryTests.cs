using Quorate.Client;
using Quorate.Client.Tests;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Discovery;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Members that find each other without --initial-cluster (spec 04 §8.10, §8.11).</summary>
public sealed class DiscoveryTests
{
    [Fact]
    public async Task SRV_records_name_the_members_and_this_one_among_them()
    {
        using var server = new NameServer(new()
        {
            ["_etcd-server._tcp.example.org"] = [(0, 0, 2380, "127.1.1.1"), (0, 0, 2380, "127.1.1.2"), (0, 0, 2390, "127.1.1.1")],
            ["_etcd-server-blue._tcp.example.org"] = [(0, 0, 2380, "127.1.1.2")],
        });
        using var log = new RecordedLog();
        EtcdOptions options = Options("--discovery-srv=example.org", "--initial-advertise-peer-urls=http://127.1.1.1:2380");
        Assert.Equal("me=http://127.1.1.1:2380,0=http://127.1.1.1:2390,1=http://127.1.1.2:2380",
            await DnsDiscovery.FindAsync(options, log.Log, TestContext.Current.CancellationToken, server.Lookup));
        Assert.Contains("got bootstrap from DNS for etcd-server", log.Text);

        IOException error = await Assert.ThrowsAsync<IOException>(() => DnsDiscovery.FindAsync(
            options.With([("discovery-srv-name", "blue")]), log.Log, TestContext.Current.CancellationToken, server.Lookup));
        Assert.Equal("error setting up initial cluster: cannot find local etcd member \"me\" in SRV records", error.Message);
        error = await Assert.ThrowsAsync<IOException>(() => DnsDiscovery.FindAsync(
            options.With([("discovery-srv", "nowhere.example")]), log.Log, TestContext.Current.CancellationToken, server.Lookup));
        Assert.StartsWith("error setting up initial cluster: ", error.Message);
    }

    [Fact]
    public async Task Members_wait_for_each_other_at_the_discovery_service()
    {
        string socket = Path.Combine(Directory.CreateTempSubdirectory("quorate-discovery").FullName, "s");
        Place place = Place.Find();
        await using RunningServer service = await RunningServer.StartAsync(Path.GetDirectoryName(socket)!, place,
            $"--listen-client-urls=http://{place.Address}:{place.ClientPort}",
                $"--listen-peer-urls=http://{place.Address}:{place.PeerPort}",
            $"--initial-advertise-peer-urls=http://{place.Address}:{place.PeerPort}");
        await using var client = new EtcdClient($"http://{place.Address}:{place.ClientPort}");
        using var log = new RecordedLog();
        Task<string> Find(int number)
        {
            EtcdOptions options =
                Options($"--name=m{number}", "--discovery-token=tkn", $"--discovery-endpoints={place.Address}:{place.ClientPort}",
                $"--initial-advertise-peer-urls=http://127.1.1.{number}:2380");
            return new DiscoveryService(options, log.Log).FindAsync(TestContext.Current.CancellationToken);
        }

        Assert.Equal("discovery: size key not found", (await Assert.ThrowsAsync<DiscoveryException>(() => Find(1))).Message);
        await client.PutAsync("/_etcd/registry/tkn/_config/size", "none", cancellation: TestContext.Current.CancellationToken);
        Assert.Equal("discovery: size key is bad", (await Assert.ThrowsAsync<DiscoveryException>(() => Find(1))).Message);
        await client.PutAsync("/_etcd/registry/tkn/_config/size", "2", cancellation: TestContext.Current.CancellationToken);

        Task<string> first = Find(1);
        await log.LineAsync("waiting for peers from discovery service");
        Assert.False(first.IsCompleted);
        string expected = "m1=http://127.1.1.1:2380,m2=http://127.1.1.2:2380";
        Assert.Equal((expected, expected), (await Find(2), await first));
        Assert.Equal("discovery: cluster is full", (await Assert.ThrowsAsync<DiscoveryException>(() => Find(3))).Message);

        // Who was there before may come again.
        Assert.Equal(expected, await Find(1));
    }

    /// <summary>A token ends sooner than the wait for the last member of a large cluster.</summary>
    [Fact]
    public async Task A_token_that_ended_while_peers_were_waited_for_is_renewed()
    {
        string directory = Directory.CreateTempSubdirectory("quorate-discovery").FullName;
        Place place = Place.Find();
        await using RunningServer service = await RunningServer.StartAsync(directory, place,
            $"--listen-client-urls=http://{place.Address}:{place.ClientPort}",
                $"--listen-peer-urls=http://{place.Address}:{place.PeerPort}",
            $"--initial-advertise-peer-urls=http://{place.Address}:{place.PeerPort}", "--bcrypt-cost=4");
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [$"http://{place.Address}:{place.ClientPort}"],
            User = "root",
            Password = "secret",
            CallTimeout = TimeSpan.FromSeconds(60),
        });
        await client.PutAsync("/_etcd/registry/tkn/_config/size", "2", cancellation: TestContext.Current.CancellationToken);
        await client.AddUserAsync("root", "secret", cancellation: TestContext.Current.CancellationToken);
        await client.GrantRoleAsync("root", "root", cancellation: TestContext.Current.CancellationToken);
        await client.EnableAuthAsync(TestContext.Current.CancellationToken);
        using var log = new RecordedLog();
        Task<string> Find(int number) => new DiscoveryService(
            Options($"--name=m{number}", "--discovery-token=tkn", "--discovery-user=root",
            "--discovery-password=secret", $"--discovery-endpoints={place.Address}:{place.ClientPort}",
            $"--initial-advertise-peer-urls=http://127.1.1.{number}:2380"), log.Log)
                .FindAsync(TestContext.Current.CancellationToken);

        Task<string> first = Find(1);
        await log.LineAsync("waiting for peers from discovery service");

        // It ends all tokens of the user, as their time does.
        await client.ChangePasswordAsync("root", "secret", TestContext.Current.CancellationToken);
        string expected = "m1=http://127.1.1.1:2380,m2=http://127.1.1.2:2380";
        Assert.Equal((expected, expected), (await Find(2), await first));
        Assert.DoesNotContain("failed to", log.Text);
    }

    [Theory]
    [InlineData("2s", "6s", 10, 6)]
    [InlineData("30s", "1ms", 30, 1)]
    [InlineData("0s", "0s", -0.001, -0.001)]
    public void Pings_are_not_more_frequent_than_a_server_allows(string time, string timeout, double delay, double limit) =>
        Assert.Equal((TimeSpan.FromSeconds(delay), TimeSpan.FromSeconds(limit)),
            DiscoveryService.KeepAliveOf(Options($"--discovery-keepalive-time={time}",
                $"--discovery-keepalive-timeout={timeout}")));

    private static EtcdOptions Options(params string[] arguments) =>
        EtcdOptions.FromCommandLine(["--name=me", .. arguments], new Dictionary<string, string>());
}
