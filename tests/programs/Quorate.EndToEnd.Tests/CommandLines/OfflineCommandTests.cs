using System.Runtime.Versioning;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>Tests the etcdctl commands that are delegated to etcdutl (spec 07 §8.5).</summary>
[UnsupportedOSPlatform("windows")]
public sealed class OfflineCommandTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Offline_etcdctl_commands_ignore_connection_flags_and_connection_environment_variables()
    {
        string snapshot = $"{_folder}/a b.db", restored = $"{_folder}/restored";
        await using (TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]))
        {
            await Ctl.To(cluster.Members[0]).RunAsync("snapshot", "save", snapshot);
        }

        var variables = new Dictionary<string, string>
        {
            ["PATH"] = Path.GetDirectoryName(Programs.Etcdutl)!,
            ["ETCDCTL_API"] = "3",
            ["ETCDCTL_ENDPOINTS"] = "https://127.0.0.1:1",
            ["ETCDCTL_CACERT"] = "/missing",
        };
        Task<string> RunAsync(params string[] words) => Command.OutputAsync(Programs.Etcdctl,
            ["--endpoints", "https://127.0.0.1:2", "--user=root", .. words], environment: variables);

        Assert.Equal(await Command.OutputAsync(Programs.Etcdutl, ["snapshot", "status", snapshot, "-w", "json"]),
            await RunAsync("-w", "json", "snapshot", "status", snapshot));
        await RunAsync("snapshot", "restore", snapshot, "--name", "m", "--initial-cluster", "m=http://localhost:2380",
            "--skip-hash-check", "--data-dir", restored);
        await RunAsync("defrag", "--data-dir", restored);
        Assert.True(File.Exists($"{restored}/member/snap/db"));
    }

    [Fact]
    public async Task An_offline_etcdctl_command_execs_the_etcdutl_binary_that_is_in_the_same_folder_as_etcdctl()
    {
        string etcdctl = CopyOfEtcdctl();
        await File.WriteAllTextAsync($"{_folder}/etcdutl", "#!/bin/sh\nprintf '%s|' $$ \"$@\"\necho failed >&2\nexit 7\n");
        File.SetUnixFileMode($"{_folder}/etcdutl", UnixFileMode.UserRead | UnixFileMode.UserExecute);

        // The shell prints its process id and then execs etcdctl. etcdutl must run under the same id, so that signals reach it.
        Command command = await Command.RunAsync("/bin/sh",
            ["-c", "echo $$; exec \"$@\"", "sh", etcdctl, "snapshot", "restore", "--name", "a b", "--hex", "--", "-file"]);

        string id = command.Output.Split('\n')[0];
        Assert.Equal(new Command(7, $"{id}\n{id}|snapshot|restore|--name=a b|--|-file|", "failed\n"), command);
    }

    [Fact]
    public async Task An_offline_etcdctl_command_lists_the_searched_locations_if_it_cannot_find_etcdutl()
    {
        Command command = await Command.RunAsync(CopyOfEtcdctl(), ["snapshot", "status", "backup.db"],
            environment: new Dictionary<string, string> { ["PATH"] = _folder });

        Assert.Equal((1, ""), (command.ExitCode, command.Output));
        Assert.Contains($"needs the program etcdutl, which is neither in {_folder} nor in PATH", command.Error);
    }

    /// <summary>Copies etcdctl and any .NET assemblies that it needs into a folder without etcdutl.</summary>
    private string CopyOfEtcdctl()
    {
        foreach (string file in Directory.GetFiles(Path.GetDirectoryName(Programs.Etcdctl)!)
            .Where(file => file == Programs.Etcdctl || Path.GetExtension(file) is ".dll" or ".json"))
        {
            File.Copy(file, Path.Combine(_folder, Path.GetFileName(file)));
        }

        return Path.Combine(_folder, "etcdctl");
    }
}
