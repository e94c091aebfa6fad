using System.Text;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Etcdctl.Browser;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests;

/// <summary>The tools need neither the console nor HTTP at their endpoint.</summary>
public sealed class GrpcOnlyPortTests : IAsyncLifetime
{
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
            (options.Flags["console"], options.Flags["listen-client-http-urls"]) = ("false", "http://localhost:0"));
        _client = _cluster.Connect(options => options with { ConnectTimeout = TimeSpan.FromMinutes(1) });
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_time_is_converted_to_its_revision() => Assert.Equal(await _client.PutAsync("a", "1"),
        (await RevisionTimes.ReadAsync(_client, default)).Before(DateTimeOffset.MaxValue));

    [Fact]
    public async Task Check_datascale_reads_the_memory() => Assert.True(await CheckCommands.MemoryAsync(_client) > 0);

    [Theory]
    [InlineData("/metrics", "\netcd_server_has_leader 1\n")]
    [InlineData("/quorate/load", "{\"samples\":[")]
    [InlineData("/quorate/revisions", "{\"revisions\":[[")]
    public async Task The_console_of_etcdctl_gets_its_documents_with_a_login(string path, string expected)
    {
        await EnableAuthAsync();
        await using var root = new EtcdClient(_client.Options with { User = "root", Password = "secret" });
        root.Connection.Token = "expired.1";

        (_, byte[] document) = await new MemberHttpFetcher(root.Connection).GetAsync(path, default);

        Assert.Contains(expected, Encoding.UTF8.GetString(document));
        Assert.Null(await GetAsync(path));
    }

    [Fact]
    public async Task The_probe_of_progress_needs_no_login()
    {
        await EnableAuthAsync();
        Assert.NotNull(await GetAsync("/readyz/progress"));
    }

    private Task<byte[]?> GetAsync(string path) =>
        MemberHttp.TryGetAsync(_client.Connection, _cluster.Endpoints[0], path, default);

    private async Task EnableAuthAsync()
    {
        await _client.AddUserAsync("root", "secret");
        await _client.GrantRoleAsync("root", "root");
        await _client.EnableAuthAsync();
    }
}
