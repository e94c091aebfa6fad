using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

public sealed class JoinConnectionTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-join-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task The_steps_of_joining_share_a_connection_until_a_call_fails_and_other_calls_have_their_own()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = _directory.FullName,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
        }, cancellation);
        await using var relay = new Relay(server.ClientUrls[0], System.Net.IPEndPoint.Parse("127.0.0.1:0"));
        var endpoint = new JoinEndpoint($"http://127.0.0.1:{relay.Port}");
        var network = new JoinNetwork(EtcdOptions.FromCommandLine([], new Dictionary<string, string>()).Join, [], tls: null,
            new OwnIdsExpectedByPeers(TimeProvider.System));
        List<int> counts = [];

        await network.KeepConnectionsAsync(async keeping =>
        {
            await ListAsync(keeping);
            await ListAsync(keeping);
            await ListAsync(network);
            await ListAsync(keeping);
            await Assert.ThrowsAsync<EtcdException>(() => keeping.PromoteAsync(endpoint, id: 1, cancellation));
            await ListAsync(keeping);
        });

        Assert.Equal([1, 1, 2, 2, 3], counts);

        async Task ListAsync(IJoinNetwork through)
        {
            await through.ListAsync(endpoint, isLinearizable: true, TimeSpan.FromMinutes(1), cancellation);
            counts.Add(relay.Connections);
        }
    }
}
