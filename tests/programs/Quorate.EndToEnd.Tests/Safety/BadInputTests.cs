using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>Invalid flags, files and requests fail with a clear error and lose no data (spec 05 §2.7, 06 §7).</summary>
public sealed class BadInputTests
{
    [Fact]
    public async Task An_unknown_flag_makes_etcd_exit_with_code_2()
    {
        Command command = await Command.RunAsync(Programs.Etcd, ["--nonsense"]);
        Assert.Equal(2, command.ExitCode);
        Assert.Contains("flag provided but not defined: -nonsense", command.Error);
    }

    [Fact]
    public async Task Etcd_exits_with_code_1_if_its_member_name_is_not_in_the_initial_cluster_flag()
    {
        await using var member = new ClusterMember("stranger", Host.Loopback(), Programs.Etcd);
        member.Start($"other={member.Host.PeerUrl}");
        Assert.Equal(1, await member.Program!.ExitAsync());
        Assert.Contains("couldn't find local name \\\"stranger\\\" in the initial cluster configuration", member.Program.Output);
    }

    /// <summary>The failed startup must not modify the corrupt file.</summary>
    [Fact]
    public async Task Startup_fails_with_an_error_that_names_the_corrupt_WAL_file()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember member = cluster.Members[0];
        await Ctl.To(member).RunAsync("put", "kept", "value of a length that is easy to find");
        Assert.Equal(RunningProgram.EndedByTerminate, await member.Program!.StopAsync());
        string log = Directory.GetFiles(Path.Combine(member.DataDirectory, "member", "wal"), "*.wal").Order().Last();
        byte[] whole = await File.ReadAllBytesAsync(log, TestContext.Current.CancellationToken);
        int position = whole.AsSpan().IndexOf("easy to find"u8);
        byte[] damaged = [.. whole];
        damaged[position] ^= 1;
        await File.WriteAllBytesAsync(log, damaged, TestContext.Current.CancellationToken);

        member.Restart();
        Assert.Equal(1, await member.Program.ExitAsync());
        Assert.Contains("walpb: crc mismatch", member.Program.Output);
        Assert.Contains(Path.GetFileName(log), member.Program.Output);
        Assert.Equal(damaged, await File.ReadAllBytesAsync(log, TestContext.Current.CancellationToken));

        await File.WriteAllBytesAsync(log, whole, TestContext.Current.CancellationToken);
        member.Restart();
        await cluster.HealthyAsync();
        Assert.Contains("easy to find", await Ctl.To(member).RunAsync("get", "kept"));
    }

    [Fact]
    public async Task Startup_fails_on_a_corrupt_database_with_an_error_that_names_the_file()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember member = cluster.Members[0];
        Assert.Equal(RunningProgram.EndedByTerminate, await member.Program!.StopAsync());
        string database = Path.Combine(member.DataDirectory, "member", "snap", "db");
        await using (FileStream file = File.OpenWrite(database))
        {
            await file.WriteAsync(new byte[8192], TestContext.Current.CancellationToken);
        }

        member.Restart();
        Assert.Equal(1, await member.Program.ExitAsync());
        Assert.Contains(database, member.Program.Output);
    }

    [Fact]
    public async Task A_second_etcd_process_waits_for_a_locked_data_directory_without_disturbing_the_running_member()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember owner = cluster.Members[0];
        await using RunningProgram second = RunningProgram.Start(Programs.Etcd,
        [
            "--name", owner.Name, "--data-dir", owner.DataDirectory, "--listen-peer-urls", Host.Loopback().PeerUrl,
            "--listen-client-urls", Host.Loopback().ClientUrl, "--advertise-client-urls", Host.Loopback().ClientUrl,
            "--initial-advertise-peer-urls", owner.Host.PeerUrl, "--initial-cluster", cluster.InitialCluster,
        ]);
        await Eventually.HoldsAsync(
            () => Task.FromResult(second.HasExited || second.Output.Contains("flocked by another process",
                StringComparison.Ordinal)),
            () => second.Output);
        Assert.False(second.HasExited, second.Output);
        Assert.Contains("OK", await Ctl.To(owner).RunAsync("put", "still", "here"));
        Assert.Equal(RunningProgram.EndedByTerminate, await second.StopAsync());
        Command defragmentation = await Command.RunAsync(Programs.Etcdutl,
            ["defrag", "--data-dir", owner.DataDirectory, "--timeout=100ms"]);
        Assert.Equal(1, defragmentation.ExitCode);
        Assert.Contains("is in use by another process", defragmentation.Error);
        Assert.Contains("here", await Ctl.To(owner).RunAsync("get", "still"));
    }

    [Fact]
    public async Task A_member_rejects_a_put_that_exceeds_max_request_bytes()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        Command put = await Ctl.To(cluster.Members[0]).TryWithInputAsync(new string('v', 1_700_000), "put", "large");
        Assert.Equal(1, put.ExitCode);
        Assert.Contains("etcdserver: request is too large", put.Error);
    }

    [Fact]
    public async Task A_peer_request_with_another_cluster_ID_is_rejected()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        using var client = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Post,
            $"{cluster.Members[0].Host.PeerUrl}/raft")
        { Content = new ByteArrayContent([]) };
        request.Headers.Add("X-Etcd-Cluster-ID", "1");
        request.Headers.Add("X-Server-From", "2");
        request.Headers.Add("X-Server-Version", "3.5.0");
        request.Headers.Add("X-Min-Cluster-Version", "3.0.0");
        using HttpResponseMessage response = await client.SendAsync(request, TestContext.Current.CancellationToken);
        Assert.Equal(HttpStatusCode.PreconditionFailed, response.StatusCode);
        Assert.Contains("cluster ID mismatch", await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task A_removed_member_exits_when_it_is_restarted()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember removed = cluster.Members[2];
        var others = Ctl.To(cluster.Members[0], cluster.Members[1]);
        string id = (await others.RunAsync("member", "list")).Split('\n')
            .Single(line => line.Contains(", m3,", StringComparison.Ordinal))
            .Split(',')[0];
        await removed.KillAsync();

        // The killed member may have been the leader, and proposals are lost until the next election. "member remove" is not safe
        // to retry, so first retry a put until it succeeds.
        await others.UntilAsync(_ => true, "put", "led", "again");
        await others.RunAsync("member", "remove", id);
        removed.Restart();
        await removed.Program!.ExitAsync();
        Assert.Contains("removed", removed.Program.Output);
        await others.RunAsync("put", "after", "removal");
    }
}
