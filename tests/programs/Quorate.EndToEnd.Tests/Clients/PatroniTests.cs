using System.Net;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Runs Debian's Patroni, which manages PostgreSQL with leases, transactions and watches over the JSON gateway.
/// </summary>
[Interop]
public sealed class PatroniTests
{
    [Fact]
    public async Task Patroni_acquires_the_leader_key_and_releases_it_on_shutdown()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string address = cluster.Members[0].Host.Address;
        string directory = Directory.CreateTempSubdirectory("quorate-patroni-").FullName;
        string[] command = await Patroni.ConfigureAsync(directory, address, $"host: '{address}:2379'");
        await using (RunningProgram patroni = RunningProgram.Start(command[0], command[1..]))
        {
            using var http = new HttpClient { BaseAddress = new Uri($"http://{address}:8008") };
            await Eventually.HoldsAsync(async () => await StatusAsync(http, "/primary") == HttpStatusCode.OK,
                () => $"no primary: {patroni.Output}", seconds: 120);
            using var connection = new Connection(cluster.Members[0]);
            RangeResponse leader = await connection.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8(Patroni.LeaderKey) });
            Assert.Equal("one", Assert.Single(leader.Kvs).Value.ToStringUtf8());
            Assert.NotEqual(0, leader.Kvs[0].Lease);

            await patroni.StopAsync();
            leader = await connection.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8(Patroni.LeaderKey) });
            Assert.Empty(leader.Kvs);
        }

        Directory.Delete(directory, recursive: true);
    }

    private static async Task<HttpStatusCode> StatusAsync(HttpClient http, string path)
    {
        try
        {
            using HttpResponseMessage response = await http.GetAsync(path);
            return response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return HttpStatusCode.ServiceUnavailable;
        }
    }
}
