using Quorate.Client;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Server.Hosting.Discovery;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Members of a new cluster find each other through DNS or a discovery service (spec 04 §8.10, §8.11).</summary>
public sealed class DiscoveryTests
{
    /// <summary>Also checks the search domains, and that discovery fails if the local member has no SRV record.</summary>
    [Fact]
    public async Task DNS_discovery_builds_the_initial_cluster_from_SRV_records()
    {
        using var server = new NameServer(new()
        {
            ["_etcd-server._tcp.example.org"] = [(0, 0, 2380, "127.1.1.1"), (0, 0, 2380, "127.1.1.2"), (0, 0, 2390, "127.1.1.1")],
            ["_etcd-server-blue._tcp.example.org"] = [(0, 0, 2380, "127.1.1.2")],
        });
        using var log = new RecordedLog();
        var names = new ResolverSettings(["search other.example org", "options ndots:5"]);
        Task<string> Find(params string[] arguments)
        {
            EtcdOptions options = Options(["--initial-advertise-peer-urls=http://127.1.1.1:2380", .. arguments]);
            return new DnsDiscovery(options.Name, options.Clustering, log.Log, server.Lookup, names)
                .FindAsync(TestContext.Current.CancellationToken);
        }

        Assert.Equal("me=http://127.1.1.1:2380,0=http://127.1.1.1:2390,1=http://127.1.1.2:2380",
            await Find("--discovery-srv=example.org"));
        Assert.Contains("got bootstrap from DNS for etcd-server", log.Text);
        Assert.Equal("me=http://127.1.1.1:2380,0=http://127.1.1.1:2390,1=http://127.1.1.2:2380",
            await Find("--discovery-srv=example"));

        IOException error =
            await Assert.ThrowsAsync<IOException>(() => Find("--discovery-srv=example.org", "--discovery-srv-name=blue"));
        Assert.Equal("error setting up initial cluster: cannot find local etcd member \"me\" in SRV records", error.Message);
        error = await Assert.ThrowsAsync<IOException>(() => Find("--discovery-srv=nowhere.example"));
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
        await using EtcdClient client = Patient.Client($"http://{place.Address}:{place.ClientPort}");
        using var log = new RecordedLog();
        Task<string> Find(int number) => RegisterAsync(number, place, log);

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

        // A member that has already registered may register again, although the cluster is full.
        Assert.Equal(expected, await Find(1));
    }

    /// <summary>An auth token can expire while a member waits for the rest of a large cluster to register.</summary>
    [Fact]
    public async Task Discovery_authenticates_again_if_its_auth_token_expires_while_waiting_for_peers()
    {
        string directory = Directory.CreateTempSubdirectory("quorate-discovery").FullName;
        Place place = Place.Find();
        await using RunningServer service = await RunningServer.StartAsync(directory, place,
            $"--listen-client-urls=http://{place.Address}:{place.ClientPort}",
                $"--listen-peer-urls=http://{place.Address}:{place.PeerPort}",
            $"--initial-advertise-peer-urls=http://{place.Address}:{place.PeerPort}", "--bcrypt-cost=4");
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [$"http://{place.Address}:{place.ClientPort}"],
            User = "root",
            Password = "secret",
        });
        await client.PutAsync("/_etcd/registry/tkn/_config/size", "2", cancellation: TestContext.Current.CancellationToken);
        await client.AddUserAsync("root", "secret", cancellation: TestContext.Current.CancellationToken);
        await client.GrantRoleAsync("root", "root", cancellation: TestContext.Current.CancellationToken);
        await client.EnableAuthAsync(TestContext.Current.CancellationToken);
        using var log = new RecordedLog();
        Task<string> Find(int number) =>
            RegisterAsync(number, place, log, "--discovery-user=root", "--discovery-password=secret");

        Task<string> first = Find(1);
        await log.LineAsync("waiting for peers from discovery service");

        // Changing the password invalidates the user's tokens, which has the same effect as their expiry.
        await client.ChangePasswordAsync("root", "secret", TestContext.Current.CancellationToken);
        string expected = "m1=http://127.1.1.1:2380,m2=http://127.1.1.2:2380";
        Assert.Equal((expected, expected), (await Find(2), await first));
        Assert.DoesNotContain("failed to", log.Text);
    }

    /// <summary>Also checks that a zero or huge duration disables keepalive.</summary>
    [Theory]
    [InlineData("2s", "6s", 10, 6)]
    [InlineData("30s", "1ms", 30, 1)]
    [InlineData("0s", "0s", -0.001, 20)]
    [InlineData("2500000h", "2500000h", -0.001, -0.001)]
    public void The_discovery_keepalive_time_and_timeout_flags_are_raised_to_a_minimum_if_they_are_too_short(
        string time, string timeout,
        double delay, double limit)
    {
        using var log = new RecordedLog();
        EtcdClientOptions client = DiscoveryClient.ToOptions(
            Options($"--discovery-keepalive-time={time}", $"--discovery-keepalive-timeout={timeout}").Discovery, log.Log);

        Assert.Equal((TimeSpan.FromSeconds(delay), TimeSpan.FromSeconds(limit)), (client.KeepAliveTime, client.KeepAliveTimeout));
    }

    /// <summary>
    /// Registers the member "m{number}" at the discovery service, and returns the resulting value of --initial-cluster.
    /// </summary>
    private static async Task<string> RegisterAsync(int number, Place service, RecordedLog log, params string[] arguments)
    {
        EtcdOptions options = Options(
        [
            $"--name=m{number}", $"--initial-advertise-peer-urls=http://127.1.1.{number}:2380",
            "--discovery-token=tkn", $"--discovery-endpoints={service.Address}:{service.ClientPort}", .. arguments,
        ]);
        await using var discovery = new DiscoveryClient(options.Name, options.Clustering, log.Log);
        return await discovery.FindAsync(TestContext.Current.CancellationToken);
    }

    private static EtcdOptions Options(params string[] arguments) =>
        EtcdOptions.FromCommandLine(["--name=me", .. arguments], new Dictionary<string, string>());
}
