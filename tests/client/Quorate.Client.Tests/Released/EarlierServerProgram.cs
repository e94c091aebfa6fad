using System.Net;
using System.Net.Sockets;
using Quorate.Client;
using Quorate.Server.Hosting;
using Quorate.Server.Logging;

namespace ProgramOfAUser;

/// <summary>
/// samples/FirstSteps as it was at commit 69478f6, with free ports, and with assertions in place of its output. It must compile
/// and work without changes.
/// </summary>
public sealed class EarlierServerProgram
{
    [Fact]
    public async Task An_earlier_version_of_the_FirstSteps_sample_still_compiles_and_runs()
    {
        string directory = Directory.CreateTempSubdirectory("quorate-first-steps-").FullName;
        try
        {
            (string clientUrl, string peerUrl) = FreeUrls();
            var options = new EtcdOptions(new Dictionary<string, string>
            {
                ["name"] = "first",
                ["data-dir"] = directory,
                ["listen-client-urls"] = clientUrl,
                ["advertise-client-urls"] = clientUrl,
                ["listen-peer-urls"] = peerUrl,
                ["initial-advertise-peer-urls"] = peerUrl,
                ["initial-cluster"] = $"first={peerUrl}",
            });
            using var log = new EtcdLog(LogLevel.Error, ["stderr"], isConsole: true, TimeProvider.System);
            await using EtcdServer server = await EtcdServer.StartAsync(options, log);
            await using var client = new EtcdClient(clientUrl);

            Assert.Equal(2, await client.PutAsync("greeting", "hello"));
            Assert.Equal("hello", (await client.GetAsync("greeting"))?.ValueText);
            MemberInfo member = Assert.Single(await client.ListMembersAsync());
            Assert.NotEqual("0", $"{member.Id:x}");
            Assert.Equal($"first {peerUrl} {clientUrl}",
                $"{member.Name} {string.Join(',', member.PeerUrls)} {string.Join(',', member.ClientUrls)}");
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static (string Client, string Peer) FreeUrls()
    {
        using TcpListener client = new(IPAddress.Loopback, 0), peer = new(IPAddress.Loopback, 0);
        client.Start();
        peer.Start();
        return ($"http://{client.LocalEndpoint}", $"http://{peer.LocalEndpoint}");
    }
}
