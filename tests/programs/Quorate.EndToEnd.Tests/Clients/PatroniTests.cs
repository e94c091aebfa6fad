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
        string? postgres = Directory.Exists("/usr/lib/postgresql") ? Directory.GetDirectories("/usr/lib/postgresql").Max() : null;
        Needs.Require(postgres is not null && File.Exists("/usr/bin/patroni"),
            "Debian's patroni and postgresql are not installed");
        Needs.Require(Environment.UserName == "root", "PostgreSQL runs as its own user: only root can start it so");
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string address = cluster.Members[0].Host.Address;
        string directory = Directory.CreateTempSubdirectory("quorate-patroni-").FullName;
        await File.WriteAllTextAsync(Path.Combine(directory, "patroni.yml"), $$"""
            scope: demo
            name: one
            restapi: { listen: '{{address}}:8008', connect_address: '{{address}}:8008' }
            etcd3: { host: '{{address}}:2379' }
            bootstrap:
              dcs: { ttl: 20, loop_wait: 1, retry_timeout: 3 }
              initdb: [ { encoding: UTF8 }, no-sync ]
            postgresql:
              listen: '{{address}}:5432'
              connect_address: '{{address}}:5432'
              data_dir: {{directory}}/data
              bin_dir: {{postgres}}/bin
              authentication:
                superuser: { username: postgres, password: secret }
                replication: { username: copy, password: secret }
              parameters: { unix_socket_directories: {{directory}}, fsync: 'off' }
            """);
        await Command.OutputAsync("chown", ["-R", "postgres", directory]);

        // setpriv execs Patroni, so the stop signal reaches Patroni itself and the test waits for its clean shutdown.
        await using (RunningProgram patroni = RunningProgram.Start("/usr/bin/setpriv",
            ["--reuid=postgres", "--regid=postgres", "--init-groups", "--reset-env", "/usr/bin/patroni",
                Path.Combine(directory, "patroni.yml")]))
        {
            using var http = new HttpClient { BaseAddress = new Uri($"http://{address}:8008") };
            await Eventually.HoldsAsync(async () => await StatusAsync(http, "/primary") == HttpStatusCode.OK,
                () => $"no primary: {patroni.Output}", seconds: 120);
            using var connection = new Connection(cluster.Members[0]);
            RangeResponse leader = await connection.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8("/service/demo/leader") });
            Assert.Equal("one", Assert.Single(leader.Kvs).Value.ToStringUtf8());
            Assert.NotEqual(0, leader.Kvs[0].Lease);

            await patroni.StopAsync();
            leader = await connection.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("/service/demo/leader") });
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
