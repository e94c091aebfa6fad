using System.Text;
using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>Runs "etcdutl recover" on unusual data directories, and then runs the commands that it prints.</summary>
public sealed class RecoveryTests : IAsyncDisposable
{
    private const int Stop = 19;

    /// <summary>Less than any revision that comes from the clock, and more than a bump of a billion.</summary>
    private const long RaisedRevision = 2_000_000_000;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;
    private readonly PrintedCommands _printed;
    private TestCluster? _cluster;

    public RecoveryTests() => _printed = new PrintedCommands(_folder);

    public async ValueTask DisposeAsync()
    {
        await _printed.DisposeAsync();
        await (_cluster?.DisposeAsync() ?? default);
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>The commands that "etcdutl recover" prints restart the two surviving members and replace the third.</summary>
    [Fact]
    public async Task Etcdutl_recover_prints_commands_that_repair_the_cluster_if_a_majority_of_the_members_survives()
    {
        ClusterMember[] members = await StartAsync(3);
        await KillAllAsync();
        string output = await RecoverAsync(members[0].DataDirectory, members[1].DataDirectory);
        Assert.Contains("there is a quorum", output, StringComparison.Ordinal);
        await _printed.RunAsync(output);
        await PrintedCommands.AssertVotersAsync([.. members.Select(member => member.Host)], "k", "kept");
    }

    [Fact]
    public async Task Etcdutl_recover_does_not_count_a_member_that_restarted_on_an_empty_disk_towards_the_quorum()
    {
        ClusterMember[] members = await StartAsync(3);
        await _cluster!.HealthyAsync();
        await KillAllAsync();
        members[1].Wipe();
        members[1].Restart();
        await members[1].LineAsync("starting etcd server");
        await members[1].KillAsync();

        string output = await RecoverAsync(members[0].DataDirectory, members[1].DataDirectory);

        Assert.Contains("counts as lost", output, StringComparison.Ordinal);
        Assert.Contains("could be lost", output, StringComparison.Ordinal);
    }

    /// <summary>Also checks that a data directory with a space and an apostrophe in its path is quoted correctly.</summary>
    [Fact]
    public async Task Etcdutl_recover_prints_a_working_etcd_command_line_even_if_the_client_URL_has_a_host_name()
    {
        // The member will listen on all addresses, so the port must be free on all of them.
        var probe = System.Net.Sockets.TcpListener.Create(0);
        probe.Start();
        int port = ((System.Net.IPEndPoint)probe.LocalEndpoint).Port;
        probe.Dispose();
        ClusterMember member = (await StartAsync(1, $"--advertise-client-urls=http://m1.etcd.invalid:{port}"))[0];
        await KillAllAsync();
        string link = Directory.CreateSymbolicLink($"{_folder}/m1's data", member.DataDirectory).FullName;
        string output = await RecoverAsync(link);
        Assert.Contains($"--listen-client-urls http://0.0.0.0:{port} ", output, StringComparison.Ordinal);
        await _printed.RunAsync(output);
        await new Ctl(Programs.Etcdctl, $"127.0.0.1:{port}").UntilAsync(found => found == "k\nkept\n", "get", "k");
    }

    /// <summary>
    /// The surviving leader has a member removal in its Raft log, but its data directory cannot show whether the removal was
    /// committed.
    /// </summary>
    [Theory]
    [InlineData(3)]
    [InlineData(2)]
    public async Task Etcdutl_recover_does_not_assume_that_an_uncommitted_member_removal_took_effect(int count)
    {
        // The test pauses all followers. A long election timeout keeps the leader from stepping down before it receives the
        // MemberRemove request.
        await StartAsync(count, "--election-timeout=5000", "--strict-reconfig-check=false");
        ClusterMember leader = await _cluster!.LeaderAsync();
        ClusterMember[] others = [.. _cluster.Members.Where(member => member != leader)];
        using var connection = new Connection(leader);
        ulong id = (await connection.Cluster.MemberListAsync(new Protocol.MemberListRequest())).Members
            .Single(member => member.Name == others[0].Name).ID;
        Array.ForEach(others, member => member.Program!.Signal(Stop));
        using var removal = connection.Cluster.MemberRemoveAsync(new Protocol.MemberRemoveRequest { ID = id });
        string output = "";
        await Eventually.HoldsAsync(async () =>
        {
            output = (await Command.RunAsync(Programs.Etcdutl, ["recover", leader.DataDirectory, "--skip-peer-check"])).Output;
            return output.Contains($"has {count - 1} voting members", StringComparison.Ordinal);
        }, () => output);
        await KillAllAsync();

        output = await RecoverAsync(leader.DataDirectory);
        Assert.Contains("the quorum is lost", output, StringComparison.Ordinal);
        Assert.Contains(others[0].Name, output.Split("in the logs of ")[1].Split('.')[0], StringComparison.Ordinal);
        await _printed.RunAsync(output);
        await PrintedCommands.AssertVotersAsync([leader.Host, .. others[1..].Select(member => member.Host)], "k", "kept");
    }

    /// <summary>Also checks that the put in the corrupt WAL record survives, because the database already contains it.</summary>
    [Fact]
    public async Task Etcdutl_recover_keeps_the_WAL_entries_that_follow_a_corrupt_record()
    {
        ClusterMember member = (await StartAsync(1))[0];
        await member.Program!.StopAsync();
        string database = $"{member.DataDirectory}/member/snap/db";
        File.Copy(database, $"{_folder}/db");
        member.Restart();
        await Ctl.To(member).UntilAsync(_ => true, "put", "late", "only in the log");
        await KillAllAsync();
        File.Copy($"{_folder}/db", database, overwrite: true);
        await DamageAsync(member, "kept");

        string output = await RecoverAsync(member.DataDirectory);
        Assert.Contains("Its log is damaged", output, StringComparison.Ordinal);
        Assert.Contains("could be lost", output, StringComparison.Ordinal);
        await _printed.RunAsync(output);
        await PrintedCommands.AssertVotersAsync([member.Host], "k", "kept");
        await PrintedCommands.AssertVotersAsync([member.Host], "late", "only in the log");
    }

    [Fact]
    public async Task Etcdutl_recover_prints_a_working_restore_command_if_the_WAL_is_missing()
    {
        ClusterMember member = (await StartAsync(1))[0];
        await member.Program!.StopAsync();
        Directory.Delete($"{member.DataDirectory}/member/wal", recursive: true);
        Command refused = await Command.RunAsync(Programs.Etcdutl, ["recover", member.DataDirectory]);
        Assert.Equal(1, refused.ExitCode);
        await _printed.RunAsync(refused.Error);
        Directory.Delete(member.DataDirectory, recursive: true);
        Directory.Move($"{member.DataDirectory}-recovered", member.DataDirectory);
        member.Restart();
        await Ctl.To(member).UntilAsync(found => found == "k\nkept\n", "get", "k");
        Assert.InRange(await RevisionAsync(member), RaisedRevision, long.MaxValue);
    }

    /// <summary>The cluster goes on after the copies were made, so clients have seen revisions that neither has.</summary>
    [Fact]
    public async Task Going_back_to_an_old_disk_image_and_then_to_an_old_snapshot_never_lowers_the_revision()
    {
        ClusterMember[] members = await StartAsync(2);
        ClusterMember member = members[0];
        await Ctl.To(member).UntilAsync(_ => true, "snapshot", "save", $"{_folder}/backup.db");
        await member.KillAsync();
        await Command.OutputAsync("cp", ["-a", member.DataDirectory, $"{_folder}/image"]);
        member.Restart();
        await Ctl.To(member).UntilAsync(_ => true, "put", "k", "later");
        long seen = await RevisionAsync(member);

        await KillAllAsync();
        member.Wipe();
        string output = await RecoverAsync($"{_folder}/image", "--apply", $"--data-dir={member.DataDirectory}");
        Assert.Contains("could be lost", output, StringComparison.Ordinal);
        member.Restart();
        long recovered = await RevisionAsync(member);
        Assert.InRange(recovered, seen + 1, long.MaxValue);

        await member.KillAsync();
        var shell = new ManualShell(_cluster!, _folder);
        await shell.RunAsync(ManualShell.Block("restore.md", "From a snapshot", "package"));
        shell.PutInPlace("restored", member);
        member.Restart();
        Assert.InRange(await RevisionAsync(member), recovered + 1, long.MaxValue);
    }

    /// <summary>The removed member refuses to start with --force-new-cluster and suggests etcdutl recover instead.</summary>
    [Fact]
    public async Task Etcdutl_recover_can_rebuild_a_cluster_from_the_data_directory_of_a_removed_member()
    {
        ClusterMember[] members = await StartAsync(2, "--strict-reconfig-check=false");
        using var connection = new Connection(members[1]);
        ulong id = (await connection.Maintenance.StatusAsync(new Protocol.StatusRequest())).Header.MemberId;
        await Ctl.To(members[0]).RunAsync("member", "remove", $"{id:x}", "--command-timeout=60s");
        await members[1].Program!.ExitAsync();
        await members[0].KillAsync();

        members[1].ExtraArguments.Add("--force-new-cluster");
        members[1].Restart();
        Assert.Equal(1, await members[1].Program!.ExitAsync(seconds: 20));
        Assert.Contains($"run `etcdutl recover {members[1].DataDirectory}`", members[1].Program!.Output,
            StringComparison.Ordinal);
        await _printed.RunAsync(await RecoverAsync(members[1].DataDirectory));
        await PrintedCommands.AssertVotersAsync([.. members.Select(member => member.Host)], "k", "kept");
    }

    /// <summary>
    /// Also checks that "etcdutl recover" accepts members that were restored from different snapshot files with the same data.
    /// </summary>
    [Fact]
    public async Task Etcdutl_recover_rejects_data_directories_that_were_restored_from_snapshots_with_different_data()
    {
        ClusterMember[] members = await StartAsync(2);
        await Ctl.To(members[0]).RunAsync("snapshot", "save", $"{_folder}/same.db");
        await members[1].Program!.StopAsync();
        members[1].Restart();
        await _cluster!.HealthyAsync();
        await members[1].Program!.StopAsync();
        File.Copy($"{members[1].DataDirectory}/member/snap/db", $"{_folder}/own.db");
        members[1].Restart();
        await Ctl.To(members[0]).UntilAsync(_ => true, "put", "k", "later");
        await Ctl.To(members[0]).RunAsync("snapshot", "save", $"{_folder}/later.db");
        foreach ((string file, ClusterMember member) in ((string, ClusterMember)[])
            [("same", members[0]), ("own", members[1]), ("later", members[1])])
        {
            await Command.OutputAsync(Programs.Etcdutl,
            [
                "snapshot", "restore", $"{_folder}/{file}.db", "--skip-hash-check", $"--data-dir={_folder}/{file}",
                $"--name={member.Name}", $"--initial-advertise-peer-urls={member.Host.PeerUrl}",
                $"--initial-cluster={_cluster.InitialCluster}",
            ]);
        }

        Assert.Contains("there is a quorum", await RecoverAsync($"{_folder}/same", $"{_folder}/own"), StringComparison.Ordinal);
        string history = $"{_folder}/own/member/history";
        await File.WriteAllLinesAsync(history, [File.ReadLines(history).First(), "see `etcdutl recover --help`", "an error"]);
        Assert.DoesNotContain("there is a quorum", await RecoverAsync($"{_folder}/same", $"{_folder}/own"),
            StringComparison.Ordinal);
        Command mixed = await Command.RunAsync(Programs.Etcdutl, ["recover", $"{_folder}/same", $"{_folder}/later"]);
        Assert.Equal(1, mixed.ExitCode);
        Assert.Contains($"{_folder}/later: history restored-", mixed.Error, StringComparison.Ordinal);
    }

    private static Task<string> RecoverAsync(params string[] words) =>
        Command.OutputAsync(Programs.Etcdutl, ["recover", .. words]);

    private static async Task<long> RevisionAsync(ClusterMember member) => JsonNode.Parse(
        await Ctl.To(member).UntilAsync(_ => true, "get", "k", "--write-out=json"))!["header"]!["revision"]!.GetValue<long>();

    /// <summary>Flips a bit in the WAL record that contains the given text.</summary>
    private static async Task DamageAsync(ClusterMember member, string text)
    {
        string file = Directory.EnumerateFiles($"{member.DataDirectory}/member/wal", "*.wal").Single();
        byte[] content = await File.ReadAllBytesAsync(file);
        content[content.AsSpan().IndexOf(Encoding.UTF8.GetBytes(text))] ^= 1;
        await File.WriteAllBytesAsync(file, content);
    }

    /// <summary>Starts a cluster in which every member has the key k.</summary>
    private async Task<ClusterMember[]> StartAsync(int count, params string[] arguments)
    {
        _cluster = await TestCluster.StartAsync([.. Enumerable.Repeat(Programs.Etcd, count)], arguments);
        await Ctl.To(_cluster.Members[0]).UntilAsync(_ => true, "put", "k", "kept");
        await _cluster.HealthyAsync();
        return [.. _cluster.Members];
    }

    private Task KillAllAsync() => Task.WhenAll(_cluster!.Members.Select(member => member.KillAsync()));
}
