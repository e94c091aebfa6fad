using System.Net;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>An empty member has the state "new", and its --initial-cluster names a host with the keys of a cluster.</summary>
public sealed class WaitingToBootstrapTests : IDisposable
{
    private const string Obstacle = "waits to bootstrap its cluster, and its log says why";

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-waiting").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task The_member_is_alive_but_not_ready_and_serves_once_that_host_has_been_emptied()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        (Place old, Place added, Place metrics) = (Place.Find(), Place.Find(), Place.Find());
        string both = $"--initial-cluster=old={PeerUrl(old)},added={PeerUrl(added)}";
        using var http = new HttpClient();
        using RecordedLog oldLog = new(), log = new();
        Task<EtcdServer> starting;
        await using (await StartAsync("old", old, oldLog))
        {
            await using EtcdClient client = Patient.Client(ClientUrl(old));
            await client.PutAsync("key", "value", cancellation: cancellation);

            starting = StartAsync("added", added, log, both, $"--listen-metrics-urls={ClientUrl(metrics)}");

            await log.LineAsync("waiting to bootstrap", "\"error\":\"cluster ID mismatch\"");
            foreach (string url in (string[])[ClientUrl(added), ClientUrl(metrics)])
            {
                Assert.Equal("ok\n", await http.GetStringAsync($"{url}/livez", cancellation));
                using HttpResponseMessage ready = await http.GetAsync($"{url}/readyz", cancellation);
                Assert.Equal((HttpStatusCode.ServiceUnavailable, $"this member {Obstacle}\n"),
                    (ready.StatusCode, await ready.Content.ReadAsStringAsync(cancellation)));
            }

            // etcdctl quotes this when its calls fail.
            string described = await http.GetStringAsync(ClientUrl(added) + WaitingMember.Path, cancellation);
            Assert.Equal($"it {Obstacle}", WaitingMember.FromJson(described)?.Reason);
        }

        Directory.Delete(Path.Combine(_directory, "old"), recursive: true);
        await using EtcdServer emptied = await StartAsync("old", old, oldLog, both), started = await starting;
        await using EtcdClient ofAdded = Patient.Client(ClientUrl(added));
        await ofAdded.PutAsync("key", "new", cancellation: cancellation);
        Assert.Contains("etcd_server_has_leader 1", await http.GetStringAsync($"{ClientUrl(metrics)}/metrics", cancellation));
    }

    private static string PeerUrl(Place place) => $"http://{place.Address}:{place.PeerPort}";

    private static string ClientUrl(Place place) => $"http://{place.Address}:{place.ClientPort}";

    private Task<EtcdServer> StartAsync(string name, Place place, RecordedLog log, params string[] flags) =>
        new EtcdServerStarter(EtcdOptions.FromCommandLine(
        [
            $"--name={name}", $"--data-dir={Path.Combine(_directory, name)}", "--unsafe-no-fsync",
            $"--listen-client-urls={ClientUrl(place)}", $"--advertise-client-urls={ClientUrl(place)}",
            $"--listen-peer-urls={PeerUrl(place)}", $"--initial-advertise-peer-urls={PeerUrl(place)}", .. flags,
        ], new Dictionary<string, string>()), log.Log).RunAsync(TestContext.Current.CancellationToken);
}
