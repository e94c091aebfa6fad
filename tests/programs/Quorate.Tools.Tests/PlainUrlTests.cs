using System.Net;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Etcdctl.Browser;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>
/// A cluster that is halfway to TLS: member0 advertises URLs of both kinds, and the others only a plain one. All plain URLs lead
/// to a relay that counts its connections. etcdctl is given only the URL with TLS.
/// </summary>
[Collection("console")]
[LinuxOnly]
public sealed class PlainUrlTests : IAsyncLifetime
{
    private const string NotAsked = "it has no client URL with TLS";

    private readonly Relay _plain = new("unix:/unused", new IPEndPoint(IPAddress.Loopback, 0));
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-tls-");
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;

    private string Secure => $"unixs://{_folder.FullName}/member0";

    public async ValueTask InitializeAsync()
    {
        _plain.Cut();
        _cluster = await EtcdTestCluster.StartAsync(members: 3, configure: options =>
        {
            options.AdvertiseClientUrls = [_plain.Endpoint];
            options.ElectionTimeout = TimeSpan.FromSeconds(1);
            if (options.Name == "member0")
            {
                options.ListenClientUrls = [Secure];
                options.AdvertiseClientUrls = [Secure, _plain.Endpoint];
                options.Flags["auto-tls"] = "true";
            }
        });
        _client = _cluster.Connect(options => options with
        {
            Endpoints = [Secure],
            Tls = FileTlsOptions.Read(null, null, null, null, skipsVerification: true),
        });
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _plain.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData("member status", null, "connected")]
    [InlineData("member drain member1 --wait=1s", 1, "is not drained")]
    [InlineData("top", null, NotAsked)]
    [InlineData("calls", null, NotAsked)]
    [InlineData("endpoint health --cluster", 1, NotAsked)]
    [InlineData("endpoint status --cluster", 1, NotAsked)]
    [InlineData("endpoint hashkv --cluster", 1, NotAsked)]
    [InlineData("defrag --cluster", 1, NotAsked)]
    public async Task A_command_does_not_connect_to_a_plain_URL(string command, int? failure, string expected)
    {
        (int code, string output, string error) = await RunAsync($"--user=root:secret {command}");

        Assert.Equal((0, failure ?? code), (_plain.Connections, code));
        Assert.Contains(expected, output + error);
    }

    [Fact]
    public async Task Without_a_login_the_cluster_flag_visits_plain_URLs_as_in_etcd()
    {
        await using EtcdTestCluster other = await EtcdTestCluster.StartAsync();
        _plain.Reconnect(other.Endpoints[0]);

        (int code, string output, _) = await RunAsync("endpoint status --cluster");

        Assert.Equal(0, code);
        Assert.Contains(_plain.Endpoint, output);
    }

    [Fact]
    public async Task The_console_does_not_relay_to_a_plain_URL()
    {
        ulong id = (await _client.ListMembersAsync()).Single(member => member.Name == "member1").Id;
        using var stop = new CancellationTokenSource();
        using var server = new ConsoleServer(_client, port: 0, isReadOnly: true, []);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri(server.Url) };
        Task running = server.RunAsync(stop.Token);

        using HttpResponseMessage response = await http.PostAsync("../quorate/console/relay",
            new StringContent($$"""{"path":"/v3/maintenance/status","member":"{{id}}","request":"{}"}"""));
        await stop.CancelAsync();
        await running;

        Assert.Equal(0, _plain.Connections);
        Assert.Contains("has no TLS", await response.Content.ReadAsStringAsync());
    }

    private Task<(int, string, string)> RunAsync(string line) => InProcessEtcdctl.RunAsync(
        [$"--endpoints={Secure}", "--insecure-skip-tls-verify", "--dial-timeout=30s", .. line.Split()]);
}
