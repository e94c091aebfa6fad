using Quorate.Client;
using Quorate.Client.Members;
using Quorate.Protocol;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>Tests clients of a member that advertises one URL with TLS and one without.</summary>
[Collection("console")]
public sealed class PlainMemberUrlTests : IAsyncLifetime
{
    private EtcdTestCluster _cluster = null!;
    private string _plain = "";
    private string _secure = "";

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
            (options.ListenClientUrls, options.Flags["auto-tls"]) = (["http://127.0.0.1:0", "https://127.0.0.1:0"], "true"));
        IReadOnlyList<string> urls = Assert.Single(await _cluster.Client.ListMembersAsync()).ClientUrls;
        (_plain, _secure) = (urls[0], urls[1]);
        await RunAsync("user add root:p");
        await RunAsync("auth enable");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_login_goes_without_TLS_only_if_an_endpoint_does(bool logsIn)
    {
        await CallAsync(_secure, Connect(_secure));
        await CallAsync(_plain, Connect(_secure, _plain));
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => CallAsync(_plain, Connect(_secure)));
        Assert.Contains("without TLS", error.Message);

        async Task CallAsync(string url, EtcdClient client)
        {
            await client.ListMembersAsync();
            await using var direct = new DirectMemberCalls(client.Connection) { LogsIn = logsIn };
            await direct.CallAsync(url, (calls, options) => new Cluster.ClusterClient(calls).MemberListAsync(new(), options),
                CancellationToken.None);
        }
    }

    [Fact]
    public async Task A_client_with_a_login_and_TLS_takes_no_plain_URL_as_an_endpoint()
    {
        EtcdClient client = Connect(_secure);
        await client.UseMembersAsync();
        Assert.Equal([_secure], client.Connection.Endpoints.Names);
    }

    [Fact]
    public async Task Etcdctl_names_the_URL_that_it_skips_and_skips_none_without_a_login()
    {
        Assert.Contains($"Warning: {_plain} is not called", await RunAsync("member status --user=root:p"));
        await RunAsync("auth disable --user=root:p");
        Assert.DoesNotContain("is not called", await RunAsync("member status"));
    }

    [Fact]
    public async Task The_flag_cluster_calls_all_URLs_as_in_etcd() =>
        Assert.Contains($"{_plain} is healthy", await RunAsync("endpoint health --cluster --user=root:p"));

    private EtcdClient Connect(params string[] endpoints) => _cluster.Connect(options => options with
    {
        Endpoints = endpoints,
        Tls = new Client.Connections.ConnectionFlagValues { SkipsVerification = true }.ReadTls(),
        User = "root",
        Password = "p",
    });

    private async Task<string> RunAsync(string line)
    {
        (int code, string output, string error) = await InProcessEtcdctl.RunAsync([.. line.Split(' '), $"--endpoints={_secure}",
            "--insecure-skip-tls-verify", "--dial-timeout=1m", "--command-timeout=1m"]);
        Assert.True(code == 0, output + error);
        return output + error;
    }
}
