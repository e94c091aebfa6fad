using System.Net;
using Quorate.Client;
using Quorate.Etcdctl.Browser;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>
/// The members advertise a loopback URL that is not theirs, as those in containers do. A relay there counts its connections.
/// </summary>
[Collection("console")]
[LinuxOnly]
public sealed class LoopbackUrlTests : IAsyncLifetime
{
    private const string NotAsked = "would send the login to this host";

    private readonly Relay _stranger = new("unix:/unused", new IPEndPoint(IPAddress.Loopback, 0));
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-loopback-");
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;

    private string Endpoint => $"unix://{_folder.FullName}/member0";

    public async ValueTask InitializeAsync()
    {
        _stranger.Cut();
        _cluster = await EtcdTestCluster.StartAsync(members: 2, configure: options =>
        {
            options.AdvertiseClientUrls = [_stranger.Endpoint];
            options.ElectionTimeout = TimeSpan.FromSeconds(1);
            options.ListenClientUrls = [$"unix://{_folder.FullName}/{options.Name}"];
        });
        _client = _cluster.Connect(options => options with { Endpoints = [Endpoint], User = "root", Password = "secret" });
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        await _stranger.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData("member status", "connected")]
    [InlineData("member drain member1 --wait=1s", "is not drained")]
    [InlineData("top", NotAsked)]
    [InlineData("calls", NotAsked)]
    public async Task A_command_with_a_login_does_not_connect_to_it(string command, string expected)
    {
        (_, string output, string error) =
            await InProcessEtcdctl.RunAsync([$"--endpoints={Endpoint}", "--user=root:secret", .. command.Split()]);

        Assert.Equal(0, _stranger.Connections);
        Assert.Contains(expected, string.Join(' ', (output + error).Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries)));
    }

    [Fact]
    public async Task The_cluster_flag_visits_it_as_in_etcd()
    {
        _stranger.Reconnect(Endpoint);

        (int code, string output, _) =
            await InProcessEtcdctl.RunAsync([$"--endpoints={Endpoint}", "--user=root:secret", "endpoint", "status", "--cluster"]);

        Assert.Equal(0, code);
        Assert.Contains(_stranger.Endpoint, output);
    }

    [Fact]
    public async Task The_console_does_not_relay_to_it()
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

        Assert.Equal(0, _stranger.Connections);
        Assert.Contains(NotAsked, await response.Content.ReadAsStringAsync());
    }
}
