using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Runs "etcdutl backup" against Quorate and Go etcd while the cluster is restarted, compacted and restored.</summary>
public sealed class BackupTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("")]
    [GoReleases]
    public async Task A_continuous_backup_keeps_recording_across_cluster_restarts_compactions_and_restores(string release)
    {
        await using TestCluster cluster =
            await TestCluster.StartAsync([release.Length == 0 ? Programs.Etcd : GoEtcd.Of(release).Etcd]);
        ClusterMember member = cluster.Members[0];
        Ctl ctl = Ctl.To(member) with { Options = ["--command-timeout=60s"] };
        await ctl.RunAsync("put", "a", "1");
        await using var backup = new RunningBackup($"{_folder}/backup", "--endpoints", member.Host.ClientUrl);
        backup.Start();
        await backup.HasAsync(2);

        // Add data that the base snapshot lacks: a lease, a transaction with three changes, and a user.
        string lease = (await ctl.RunAsync("lease", "grant", "1000")).Split(' ')[1];
        await ctl.RunAsync("put", "leased", "1", $"--lease={lease}");
        await ctl.TryWithInputAsync("\nput b 1\nput c 1\ndel a\n\n\n", "txn");
        await backup.HasAsync(4);
        await ctl.RunAsync("user", "add", "bob:secret");
        await backup.SaysAsync("copied users and roles");
        DateTime then = DateTime.UtcNow;
        await backup.HasAsync(then);
        await member.KillAsync();
        member.Restart();
        await ctl.RunAsync("put", "b", "2");
        await backup.HasAsync(5);
        Assert.Equal(0, await backup.Program!.StopAsync());
        backup.Start();
        await backup.SaysAsync("following the cluster");
        await backup.HasHashAsync(5);
        Assert.Equal(0, await backup.Program.StopAsync());
        Assert.Equal([(2, 5)], await backup.ListAsync());

        // Compacting revisions while the backup process is stopped leaves a gap in the backup.
        await ctl.RunAsync("put", "b", "3");
        await ctl.RunAsync("put", "b", "4");
        await ctl.RunAsync("compaction", "7");
        backup.Start();
        await backup.HasAsync(7);
        Assert.Equal([(2, 5), (7, 7)], await backup.ListAsync());
        Command verified = await backup.RunAsync("verify");
        Assert.Equal(0, verified.ExitCode);
        Assert.Contains("gap: from revision 6 on nothing can be restored before 7", verified.Output, StringComparison.Ordinal);
        await backup.Program.StopAsync();

        // The restored cluster has the same addresses and cluster ID as the original, and soon a higher revision. The backup
        // process must still detect that the cluster it was recording has been replaced.
        await member.KillAsync();
        Directory.Delete(member.DataDirectory, recursive: true);
        string[] place =
        [
            "--data-dir", member.DataDirectory, "--name", member.Name, "--initial-cluster", member.PeerEntry,
            "--initial-advertise-peer-urls", member.Host.PeerUrl, "--initial-cluster-token", "etcd-cluster-1",
        ];
        Command restored = await backup.RunAsync("restore", ["--time", then.ToString("O"), "--exact", .. place]);
        Assert.True(restored.ExitCode == 0, restored.Error);
        Assert.Contains("Restored revision 4, ", restored.Output, StringComparison.Ordinal);
        member.Restart();
        Assert.Equal("bob\n", await ctl.RunAsync("user", "list"));
        Assert.Equal("b\n1\nc\n1\nleased\n1\n", await ctl.RunAsync("get", "", "--prefix"));
        Assert.Contains(lease, await ctl.RunAsync("lease", "list"), StringComparison.Ordinal);
        foreach (string value in (string[])["5", "6", "7", "8"])
        {
            await ctl.RunAsync("put", "new", value);
        }

        backup.Start();
        await backup.HasAsync(8);
        Assert.Equal([(2, 5), (7, 7), (8, 8)], await backup.ListAsync());
        Assert.Contains("it was restored", backup.Output, StringComparison.Ordinal);
        await backup.Program.StopAsync();

        // By default, a restore bumps the revision and marks it compacted. Clients that were watching the old cluster then get a
        // compaction error.
        await member.KillAsync();
        Directory.Delete(member.DataDirectory, recursive: true);
        Assert.Contains("--history history-0003", (await backup.RunAsync("restore", place)).Error, StringComparison.Ordinal);
        Assert.Equal(0, (await backup.RunAsync("accept", "history-0003")).ExitCode);
        restored = await backup.RunAsync("restore", place);
        long raised = long.Parse(restored.Output.Split("was raised to ")[1].Split(',')[0]);
        Assert.InRange(raised, 2_000_000_000, long.MaxValue);
        member.Restart();
        Assert.Equal("new\n8\n", await ctl.RunAsync("get", "new"));
        Command watch = await ctl.TryAsync("watch", "new", "--rev=8");
        Assert.Contains("required revision has been compacted", watch.Error, StringComparison.Ordinal);

        // The restore has bumped the revision and marked it compacted. "backup verify" must still compute the same hash as the
        // restored cluster.
        await ctl.RunAsync("put", "new", "9");
        backup.Start();
        await backup.HasHashAsync(raised + 1);
    }

    [Fact]
    public async Task Etcdutl_backup_commands_reject_invalid_arguments_without_changing_any_file()
    {
        string other = $"{_folder}/other", nowhere = "--endpoints=127.0.0.1:1";
        Directory.CreateDirectory(other);
        await File.WriteAllTextAsync($"{other}/precious", "");
        foreach ((string line, string error) in ((string, string)[])
            [
                ($"run {nowhere} --to {other}", "is not a backup, and is not empty"),
                ($"run {nowhere} --to {other}/precious", "is a file, not a backup"),
                ($"run {nowhere}", "required flag(s) \"to\" not set"),
                ($"run {nowhere} --to {other}/new --keep 7", "--keep must be a time such as 7d or 36h"),
                ($"run {nowhere} --to {other}/new --user root", "the user has no password"),
                ($"run {nowhere} --to {other}/new --cacert /none.pem", "/none.pem"),
                ($"list {other}", "is not a backup"),
                ($"verify {other}/none", "no such directory"),
                ($"restore {other} --data-dir {other}/data", "is not a backup"),
                ($"restore {other} --data-dir=", "--data-dir is empty"),
                ($"restore {other} --data-dir {other}/data --point x --exact", "omit --exact"),
                ($"restore {other}", "required flag(s) \"data-dir\" not set"),
            ])
        {
            Command refused = await Command.RunAsync(Programs.Etcdutl, ["backup", .. line.Split(' ')]);
            Assert.True(refused.ExitCode != 0 && refused.Error.Contains(error, StringComparison.Ordinal), $"{line}: {refused}");
        }

        Assert.Equal([$"{other}/precious"], Directory.EnumerateFileSystemEntries(other));

        // A second backup process for the same folder is rejected, because the two processes would write the same files.
        await using var backup = new RunningBackup($"{_folder}/backup", nowhere);
        backup.Start();
        await backup.SaysAsync("cannot follow");
        Command second = await Command.RunAsync(Programs.Etcdutl, ["backup", "run", nowhere, "--to", backup.Folder]);
        Assert.Equal((1, $"Error: another `etcdutl backup run` writes to {backup.Folder}\n"), (second.ExitCode, second.Error));
    }
}
