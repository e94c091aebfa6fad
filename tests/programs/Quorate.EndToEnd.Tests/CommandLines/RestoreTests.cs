using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// Runs etcdutl on files that are damaged, in use or on mount points. A rejected command must change nothing, so that it
/// can be retried.
/// </summary>
public sealed class RestoreTests(OneMember member) : IClassFixture<OneMember>
{
    private const string Truncated = "the snapshot file may be truncated or damaged";

    [Theory]
    [InlineData("--name=default", false)]
    [InlineData("--initial-cluster=default=http://localhost:2380", true)]
    [InlineData("--initial-cluster-token=etcd-cluster", true)]
    public async Task Two_restores_share_their_cluster_id_only_if_flags_describe_the_cluster(string flag, bool isShared)
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string snapshot = Path.Combine(folder.FullName, "s.db");
            await member.Ctl.RunAsync("snapshot", "save", snapshot);
            Command[] restores =
                await Task.WhenAll(RestoreAsync(snapshot, $"{snapshot}.1", flag), RestoreAsync(snapshot, $"{snapshot}.2", flag));
            string[] ids = [.. restores.Select(restore => restore.Error.Split("cluster-id")[1].Split(',')[0])];
            Assert.Equal(isShared, ids[0] == ids[1]);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task A_restored_member_and_its_old_cluster_do_not_start_beside_each_other_although_they_cannot_log_in()
    {
        const string LongTimeout = "--command-timeout=60s";
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd], "--bcrypt-cost=4");
        (ClusterMember restored, ClusterMember old) = (cluster.Members[0], cluster.Members[1]);
        string snapshot = $"{restored.DataDirectory}.db";
        await Ctl.To(old).RunAsync("user", "add", "root:secret", LongTimeout);
        await Ctl.To(old).RunAsync("auth", "enable", LongTimeout);
        await Ctl.To(old).RunAsync("snapshot", "save", snapshot, "--user=root:secret", "--dial-timeout=60s");
        await restored.KillAsync();
        Directory.Delete(restored.DataDirectory, recursive: true);
        Assert.Equal(0, (await RestoreAsync(snapshot, restored.DataDirectory)).ExitCode);
        await AssertRefusedAsync(restored);

        // The old member may still have named a leader, in which case the refusal lasts until an operator decides.
        await old.KillAsync();
        File.Delete($"{restored.DataDirectory}/member/other-cluster");
        restored.Restart();
        await Ctl.To(restored).UntilAsync(_ => true, "put", "k", "v", "--user=root:secret");
        await AssertRefusedAsync(old);

        async Task AssertRefusedAsync(ClusterMember starting)
        {
            starting.Join(cluster.Members);
            Assert.Equal(1, await starting.Program!.ExitAsync());
            Assert.Contains("there are two clusters", starting.Program.Output, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Etcdutl_snapshot_restore_leaves_no_files_behind_when_it_rejects_its_input()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string whole = Path.Combine(folder.FullName, "s.db"), cut = Path.Combine(folder.FullName, "cut.db"),
                data = Path.Combine(folder.FullName, "a/data");
            await member.Ctl.RunAsync("snapshot", "save", whole);
            byte[] content = await File.ReadAllBytesAsync(whole);
            foreach ((int length, string option) in ((int, string)[])
                [(0, "--name=default"), (content.Length - 4000, "--name=default"),
                    (content.Length - 32 - 4096, "--skip-hash-check"), (8192 + 32, "--name=default")])
            {
                await File.WriteAllBytesAsync(cut, content[..length]);
                Command refused = await RestoreAsync(cut, data, option);
                Assert.True(refused.ExitCode == 1 && refused.Error.Contains(Truncated, StringComparison.Ordinal),
                    $"{length} bytes: {refused}");
                Assert.Equal([cut, whole], Directory.EnumerateFileSystemEntries(folder.FullName).Order(StringComparer.Ordinal));
            }

            Command bumped = await RestoreAsync(whole, data, $"--bump-revision={long.MaxValue}", "--mark-compacted");
            Assert.Contains("would overflow", bumped.Error, StringComparison.Ordinal);
            Assert.False(Directory.Exists(data));
            await File.WriteAllBytesAsync(cut, []);
            Assert.Equal(1, (await Command.RunAsync(Programs.Etcdutl, ["hashkv", cut])).ExitCode);

            // Imitate the files that a killed "etcdutl snapshot restore" leaves behind. The server must refuse to start on them
            // rather than create an empty cluster. Running the restore again must succeed.
            Directory.CreateDirectory(Path.Combine(data, "member.restoring", "snap"));
            Command started = await Command.RunAsync(Programs.Etcd, ["--data-dir", data]);
            Assert.Equal(1, started.ExitCode);
            Assert.Contains("run `etcdutl snapshot restore` again", started.Error, StringComparison.Ordinal);
            Assert.Equal(0, (await RestoreAsync(whole, data, $"--wal-dir={data}/member/wal/")).ExitCode);
            Assert.Single(Directory.GetFiles($"{data}/member/wal", "*.wal"));
            Assert.Equal(["member"], Directory.EnumerateFileSystemEntries(data).Select(Path.GetFileName));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task Etcdutl_snapshot_restore_accepts_mount_points_as_data_and_WAL_directories()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string snapshot = Path.Combine(folder.FullName, "s.db"), data = Path.Combine(folder.FullName, "data"),
                wal = Path.Combine(folder.FullName, "wal");
            await member.Ctl.RunAsync("snapshot", "save", snapshot);
            Directory.CreateDirectory(Path.Combine(data, "lost+found"));
            Directory.CreateDirectory(Path.Combine(wal, "lost+found"));
            Command restored = await RestoreAsync(snapshot, data, "--wal-dir", wal);
            Assert.True(restored.ExitCode == 0, restored.Error);
            Assert.Equal(["0000000000000000-0000000000000000.wal", "lost+found"],
                Directory.EnumerateFileSystemEntries(wal).Select(Path.GetFileName).Order());
            Assert.Equal(1, (await RestoreAsync(snapshot, Path.Combine(folder.FullName, "other"), "--wal-dir", wal)).ExitCode);
            Assert.False(Directory.Exists(Path.Combine(folder.FullName, "other")));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Theory]
    [LinuxOnly]
    [InlineData("cat s.db | $0 snapshot restore /dev/stdin", 0, "restored snapshot")]
    [InlineData("cat s.db | $0 snapshot restore -", 0, "restored snapshot")]
    [InlineData("head -c 8192 s.db | $0 snapshot restore -", 1, "snapshot missing hash")]
    [InlineData("head -c 8224 s.db | $0 snapshot restore -", 1, "expected sha256")]
    [InlineData("gzip s.db; $0 snapshot restore s.db.gz", 1, "compressed with gzip; unpack it first")]
    [InlineData("gzip < s.db | $0 snapshot restore - --skip-hash-check", 1, "unpack it first")]
    [InlineData("$0 snapshot restore s.db --mark-compacted --bump-revision $(cat s.db | $0 snapshot bump -)", 0, "bumping")]
    [InlineData("head -c 8192 s.db | $0 snapshot bump -", 1, "truncated")]
    [InlineData("$0 snapshot bump - < /dev/null", 1, "truncated")]
    [InlineData("cat s.db | $0 snapshot status /dev/stdin", 1, "needs a regular file")]
    public async Task Etcdutl_restores_a_complete_snapshot_from_a_pipe(string command, int code, string message)
    {
        string folder = Directory.CreateDirectory($"{member.DataDirectory}.{Guid.NewGuid()}").FullName;
        await member.Ctl.RunAsync("snapshot", "save", $"{folder}/s.db");
        Command result = await Command.RunAsync("sh", ["-c", $"cd {folder}; {command}", Programs.Etcdutl]);
        Assert.Contains(message, result.Error, StringComparison.Ordinal);
        Assert.Equal((code, code == 0), (result.ExitCode, Directory.Exists($"{folder}/default.etcd")));
    }

    [Fact]
    public async Task Etcdutl_reads_the_database_of_a_running_member()
    {
        await member.Ctl.RunAsync("put", "live", "1");
        string endpoint = (await member.Ctl.RunAsync("endpoint", "hashkv")).Split(", ")[1].Trim();
        string path = Path.Combine(member.DataDirectory, "member", "snap", "db");
        await Eventually.HoldsAsync(async () => (await Command.OutputAsync(Programs.Etcdutl, ["hashkv", path]))
            .Split(", ")[0] == endpoint,
            () => "the hash of the file is not that of the member");
        Assert.Equal(4, (await Command.OutputAsync(Programs.Etcdutl, ["snapshot", "status", path])).Split(", ").Length - 1);
        string offline = await Command.OutputAsync(Programs.Etcdutl, ["du", member.DataDirectory]);
        Assert.Equal((await member.Ctl.RunAsync("du")).Split("Database")[0], offline.Split("Database")[0]);
    }

    /// <summary>
    /// Also checks that "etcdutl backup run" keeps the base snapshot when it is restarted without the incremental files.
    /// </summary>
    [Fact]
    public async Task Etcdutl_backup_restore_restores_the_full_snapshot_even_if_all_incremental_files_are_lost()
    {
        const int User1 = 10;
        string folder = member.DataDirectory + ".backup";
        await using var backup = new RunningBackup(folder, $"--endpoints={member.Ctl.Endpoints}");
        backup.Start();
        await backup.SaysAsync("saved base snapshot");
        backup.Program!.Signal(User1);
        Assert.Equal(0, await backup.Program.StopAsync());
        Array.ForEach(Directory.GetFiles($"{folder}/history-0001", "changes-*"), File.Delete);

        Assert.Contains("all its segments are missing", (await backup.RunAsync("verify")).Error, StringComparison.Ordinal);
        foreach (string moment in (string[])["--revision=0", "--time=2200-01-01T00:00Z"])
        {
            Command restored = await backup.RunAsync("restore", moment, $"--data-dir={folder}{moment}");
            Assert.True(restored.Output.Contains("Later changes may be lost", StringComparison.Ordinal), restored.ToString());
        }

        backup.Start("--keep=7d");
        await Eventually.HoldsAsync(async () => (await backup.ListAsync()).Count == 2, () => backup.Output);
        Assert.Equal(0, await backup.Program.StopAsync());
        Assert.Single(Directory.GetFiles($"{folder}/history-0001", "base-*.db*"));
    }

    [Fact]
    [LinuxOnly]
    public async Task A_backup_is_restored_for_several_members_only_with_the_printed_command_which_gives_all_one_revision()
    {
        string folder = member.DataDirectory + " for two", data = $"{folder}.m1";
        await using var backup = new RunningBackup(folder, $"--endpoints={member.Ctl.Endpoints}");
        backup.Start();
        await backup.SaysAsync("saved base snapshot");
        Assert.Equal(0, await backup.Program!.StopAsync());

        Command refused = await backup.RunAsync("restore", "--lease-ttl=2d", $"--data-dir={data}", "--name=m1",
            "--initial-advertise-peer-urls=http://127.0.0.1:1", "--initial-cluster=m1=http://127.0.0.1:1,m2=http://127.0.0.1:2");

        Assert.Equal((128, false), (refused.ExitCode, Path.Exists(data)));
        string first = refused.Error.TrimEnd().Split('\n')[^1];
        string second = $"{first} --name=m2 --initial-advertise-peer-urls=http://127.0.0.1:2 --data-dir='{folder}.m2'";
        await Command.OutputAsync("bash", ["-ec", $"{first}\n{second}"], environment: PrintedCommands.Variables());
        string report = await Command.OutputAsync(Programs.Etcdutl, ["recover", data, $"{folder}.m2"]);
        Assert.Matches(@"database at revision (\d{10,})\n.*database at revision \1\n(?s).*there is a quorum", report);
    }

    private static Task<Command> RestoreAsync(string snapshot, string data, params string[] options) =>
        Command.RunAsync(Programs.Etcdutl, ["snapshot", "restore", snapshot, "--data-dir", data, .. options]);
}
