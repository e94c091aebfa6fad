using System.Globalization;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>A member detects a corrupt database before serving data from it, and either repairs it or logs a remedy.</summary>
public sealed class DamagedFilesTests
{
    private const string Mark = "a value that is easy to find in a file";

    [Fact]
    public async Task A_member_replaces_a_corrupt_or_missing_database_with_a_copy_from_a_peer()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            [Programs.Etcd, Programs.Etcd, Programs.Etcd], "--snapshot-count=50", "--heartbeat-interval=50",
                "--election-timeout=500");
        await using var load = new WriteLoad([.. cluster.Members]);
        await PutMarkAsync(cluster.Members[0]);
        await load.MoreAsync(300);
        ClusterMember member = cluster.Members[1];
        string database = Path.Combine(member.DataDirectory, "member", "snap", "db");

        // Until it has saved a snapshot, a member can replay its log instead of fetching a database.
        await Eventually.HoldsAsync(() => Directory.GetFiles(Path.GetDirectoryName(database)!, "*.snap").Length > 0);
        Func<string, Task>[] damages = [FlipMarksAsync, RemoveAsync, path => TruncateAsync(path, 20_000)];
        foreach (Func<string, Task> damage in damages)
        {
            await member.Program!.StopAsync();
            await damage(database);
            member.Restart();
            await cluster.HealthyAsync();
            Assert.Contains("took the database of another member", member.Program!.Output);
            await load.MoreAsync(100);
        }

        // Corrupt the database while the member runs. The member notices on a read, because it verifies a page's checksum again
        // if the last verification is more than a second old.
        await FlipMarksAsync(database);
        using (var connection = new Connection(member))
        {
            await Eventually.HoldsAsync(async () =>
                {
                    await ReadMarkAsync(connection);
                    return member.Program!.Output.Contains("took the database of another member", StringComparison.Ordinal);
                },
                () => $"the damage is not noticed: {member.Program!.Output}");
        }

        await cluster.HealthyAsync();
        await load.StopAsync();
        await load.AssertAllThereAsync(member);
        await cluster.AssertEqualHashesAsync();
    }

    [Fact]
    public async Task A_running_member_fetches_the_database_of_a_peer_after_its_own_database_is_truncated()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        await PutMarkAsync(cluster.Members[0]);
        ClusterMember member = cluster.Members[1];

        // Saving a snapshot forces a database commit now. Otherwise the member's first commit could happen after the truncation
        // below, and extend the file again.
        await Ctl.To(member).RunAsync("get", "marked");
        await Ctl.To(member).RunAsync("snapshot", "save", $"{member.DataDirectory}.db");
        await TruncateAsync(Path.Combine(member.DataDirectory, "member", "snap", "db"), 9000);
        using (var connection = new Connection(member))
        {
            await Eventually.HoldsAsync(async () =>
                {
                    await ReadMarkAsync(connection);
                    return member.Program!.Output.Contains("took the database of another member", StringComparison.Ordinal);
                },
                () => $"it does not heal: {member.Program!.Output}");
        }

        Assert.Contains("it was truncated", member.Program!.Output);
        await cluster.HealthyAsync();
        await cluster.AssertEqualHashesAsync();
    }

    [Fact]
    public async Task A_member_with_a_corrupt_database_fetches_a_copy_from_a_second_peer_if_the_first_peer_hangs()
    {
        const int Stop = 19, Continue = 18;
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        await PutMarkAsync(cluster.Members[0]);
        ClusterMember member = cluster.Members[1];

        // Pause each peer in turn, because the test does not know which peer the corrupt member asks first.
        foreach (ClusterMember hanging in (ClusterMember[])[cluster.Members[0], cluster.Members[2]])
        {
            await member.Program!.StopAsync();
            await TruncateAsync(Path.Combine(member.DataDirectory, "member", "snap", "db"), 9000);
            hanging.Program!.Signal(Stop);
            member.Restart();
            await Eventually.HoldsAsync(() => Task.FromResult(
                member.Program!.Output.Contains("took the database of another member", StringComparison.Ordinal)),
                () => $"it does not heal: {member.Program!.Output}");
            hanging.Program!.Signal(Continue);
            await cluster.HealthyAsync();
        }

        await cluster.AssertEqualHashesAsync();
    }

    [Fact]
    public async Task The_peer_port_never_returns_the_database_in_an_HTTP_response()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        using var client = new HttpClient();
        string url = cluster.Members[0].Host.PeerUrl;
        using HttpResponseMessage members = await client.GetAsync($"{url}/members");
        string clusterId = members.Headers.GetValues("X-Etcd-Cluster-ID").Single();
        using JsonDocument known = JsonDocument.Parse(await members.Content.ReadAsStringAsync());
        string other = known.RootElement.EnumerateArray().Single(each =>
            each.GetProperty("name").GetString() == cluster.Members[1].Name)
            .GetProperty("id").GetUInt64().ToString("x", CultureInfo.InvariantCulture);

        Assert.Equal((404, "member not found\n"), await AskAsync(HttpMethod.Post, "/quorate/database/request", "1234"));

        // Request the database in the name of another, healthy member. The server sends the database to that member, not in the
        // HTTP response. That member declines the transfer, because it never asked for one.
        Assert.Equal((202, ""), await AskAsync(HttpMethod.Post, "/quorate/database/request", other));
        await Eventually.HoldsAsync(() => Task.FromResult(cluster.Members[0].Program!.Output.Contains("responded with 404",
            StringComparison.Ordinal)),
            () => cluster.Members[0].Program!.Output);
        await cluster.HealthyAsync();

        async Task<(int, string)> AskAsync(HttpMethod method, string path, string id)
        {
            using var request = new HttpRequestMessage(method, url + path);
            request.Headers.Add("X-Etcd-Cluster-ID", clusterId);
            request.Headers.Add("X-Server-From", id);
            request.Headers.Add("X-Quorate-Database-Token", "0123");
            using HttpResponseMessage response = await client.SendAsync(request);
            return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
        }
    }

    /// <summary>Also checks that the member logs the number of the corrupt page and a remedy.</summary>
    [Fact]
    public async Task A_member_without_peers_exits_if_its_database_is_corrupt()
    {
        await using var member = new ClusterMember("alone", Host.Loopback(), Programs.Etcd);
        member.Start(member.PeerEntry);
        await Ctl.To(member).UntilAsync(_ => true, "put", "marked", Mark);
        await member.Program!.StopAsync();
        string database = Path.Combine(member.DataDirectory, "member", "snap", "db");
        await FlipMarksAsync(database);
        member.Restart();
        Assert.Equal(1, await member.Program!.ExitAsync());
        Assert.Matches("""snap/db: page \d+ at offset \d+: checksum mismatch.*remedy""", member.Program.Output);
    }

    private static async Task PutMarkAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        await connection.Kv.PutAsync(new PutRequest
        {
            Key = ByteString.CopyFromUtf8("marked"),
            Value = ByteString.CopyFromUtf8(Mark)
        },
            deadline: Connection.Within(10));
    }

    private static async Task ReadMarkAsync(Connection connection)
    {
        try
        {
            await connection.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8("marked"), Serializable = true },
                    deadline: Connection.Within(5));
        }
        catch (RpcException)
        {
            // The read fails when the member detects the corruption or is restarting.
        }
    }

    /// <summary>
    /// Flips one bit in every occurrence of the test value <c>Mark</c> in the database file. Uses cp and dd, which ignore the
    /// file lock.
    /// </summary>
    private static async Task FlipMarksAsync(string path)
    {
        string copy = Path.GetTempFileName();
        await Command.OutputAsync("cp", [path, copy]);
        byte[] content = await File.ReadAllBytesAsync(copy), mark = Encoding.UTF8.GetBytes(Mark);
        File.Delete(copy);
        int found = 0;
        for (int at = 0; content.AsSpan(at).IndexOf(mark) is var next and >= 0; at += next + 1, found++)
        {
            await Command.OutputAsync("dd", [$"of={path}", "conv=notrunc", "bs=1", $"seek={at + next}", "status=none"], "`");
        }

        Assert.NotEqual(0, found);
    }

    private static Task RemoveAsync(string path)
    {
        File.Delete(path);
        return Task.CompletedTask;
    }

    /// <summary>Truncates the file with an external program, which ignores the file lock.</summary>
    private static Task TruncateAsync(string path, int length) => Command.OutputAsync("truncate", ["-s", $"{length}", path]);
}
