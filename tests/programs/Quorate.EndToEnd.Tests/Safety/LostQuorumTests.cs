using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>Runs "etcdutl check" and "etcdutl recover" on the surviving data directories of a cluster.</summary>
public sealed class LostQuorumTests
{
    private const int Keys = 5;

    /// <summary>A long timeout keeps commands from failing on a busy machine.</summary>
    private const string LongTimeout = "--command-timeout=60s";

    [Fact]
    public async Task Etcdutl_recover_rebuilds_a_cluster_with_all_its_keys_when_only_one_of_three_data_directories_survives()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember[] members = [.. cluster.Members];
        Ctl ctl = Ctl.To(members);
        for (int key = 0; key < Keys; key++)
        {
            await ctl.RunAsync("put", $"k{key}", $"{key}", LongTimeout);
        }

        // "etcdutl recover" rejects the data directory of a member that is still running.
        await members[1].KillAsync();
        await members[2].KillAsync();
        string[] paths = [.. members.Select(member => member.DataDirectory)];
        string output = paths[0] + ".new";
        Command running = await RecoverAsync(paths[0], "--apply", "--data-dir", output);
        Assert.Equal(1, running.ExitCode);
        Assert.Contains($"a member runs on {paths[0]}: stop it first", running.Error, StringComparison.Ordinal);
        Command alive = await RecoverAsync(paths[1], "--apply", "--data-dir", output);
        Assert.Contains($"{members[0].Name} responds at {members[0].Host.PeerUrl}", alive.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("the quorum is lost", alive.Output, StringComparison.Ordinal);
        Assert.Equal(0, (await RecoverAsync(paths[1], "--apply", "--skip-peer-check", "--data-dir", output + "2")).ExitCode);
        await members[0].KillAsync();

        string before = await FilesOfAsync(paths[0]);
        Command two = await RecoverAsync(paths[0], paths[1]);
        Assert.Contains("2 are here: there is a quorum.", two.Output, StringComparison.Ordinal);
        Assert.Contains($"--data-dir {paths[1]} ", two.Output, StringComparison.Ordinal);
        Assert.Contains($"etcdctl member add {members[2].Name} --peer-urls={members[2].Host.PeerUrl}", two.Output,
            StringComparison.Ordinal);
        Assert.Equal(1, (await RecoverAsync(paths[0], paths[1], "--apply", "--data-dir", output)).ExitCode);

        // "etcdutl recover" rejects an input directory that it cannot read, and an output directory inside an input directory.
        string log = paths[2] + ".wal";
        Directory.Move($"{paths[2]}/member/wal", log);
        Command unread = await RecoverAsync(paths[0], paths[1] + "typo", paths[2], "--apply", "--data-dir", output);
        Assert.Matches("(?s)typo is not a member's data directory.*use --wal-dir.*leave the directory out", unread.Error);
        Command separate = await RecoverAsync(paths[0], paths[2], $"--wal-dir={paths[0]}/member/wal,{log}");
        Assert.Contains($"--data-dir {paths[2]} --wal-dir {log} ", separate.Output, StringComparison.Ordinal);
        Directory.CreateSymbolicLink(paths[0] + ".link", paths[0]);
        Command inside = await RecoverAsync(paths[0], "--apply", "--data-dir", paths[0] + ".link/new");
        Assert.Contains($"is inside {paths[0]}", inside.Error, StringComparison.Ordinal);
        Assert.False(Directory.Exists(output));

        Command one = await RecoverAsync(paths[0]);
        Assert.Contains("1 is here: the quorum is lost.", one.Output, StringComparison.Ordinal);
        Assert.Contains($"in the logs of {members[1].Name}, {members[2].Name}.",
            one.Output.Replace($"{members[2].Name}, {members[1].Name}",
            $"{members[1].Name}, {members[2].Name}", StringComparison.Ordinal), StringComparison.Ordinal);
        Command applied = await RecoverAsync(paths[0], "--apply", "--data-dir", output);
        Assert.True(applied.ExitCode == 0, applied.ToString());
        Assert.Equal(before, await FilesOfAsync(paths[0]));
        await CheckAsync(Programs.Etcd, members[0], output);

        // "etcdutl recover" refuses to combine a recovered data directory with a data directory of the original cluster.
        Command mixed = await RecoverAsync(output, paths[1]);
        Assert.Equal(1, mixed.ExitCode);
        Assert.Contains($"{output}: history recovered-", mixed.Error, StringComparison.Ordinal);
        Assert.Contains($"{paths[1]}: history founded-", mixed.Error, StringComparison.Ordinal);
        Command twins = await RecoverAsync(output, output + "2");
        Assert.Equal(1, twins.ExitCode);
        Assert.Contains("would each become a cluster of their own", twins.Error, StringComparison.Ordinal);
    }

    /// <summary>Go etcd must be able to start on the data directory that Quorate's "etcdutl recover" produces.</summary>
    [Theory]
    [GoReleases(From = "3.5", EveryPatch = true)]
    public async Task Etcdutl_checks_and_recovers_data_directories_of_Go_etcd(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await TestCluster.StartAsync([go.Etcd, go.Etcd]);
        ClusterMember[] members = [.. cluster.Members];
        for (int key = 0; key < Keys; key++)
        {
            await Ctl.To(members).RunAsync("put", $"k{key}", $"{key}", LongTimeout);
        }

        await members[0].KillAsync();
        await members[1].KillAsync();
        string path = members[0].DataDirectory;
        Command check = await Command.RunAsync(Programs.Etcdutl, ["check", path]);
        Assert.True(check.ExitCode == 0, check.ToString());
        int next = Math.Min(go.Version.Minor + 1, 7);
        Assert.Contains($"etcd 3.{next} starts on it, and sees these members.", check.Output, StringComparison.Ordinal);
        Command later = await Command.RunAsync(Programs.Etcdutl, ["check", path, "--target-version=3.7"]);
        Assert.Equal(next < 7 ? 1 : 0, later.ExitCode);
        Assert.Contains(next < 7 ? "one minor version at a time" : "etcd 3.7 starts", later.Output, StringComparison.Ordinal);

        Command raised = await RecoverAsync(path, "--apply", "--data-dir", path + ".new");
        Assert.Contains("The current revision was raised", raised.Output, StringComparison.Ordinal);
        await CheckAsync(go.Etcd, members[0], path + ".new");
        Command kept = await RecoverAsync(path, "--apply", "--keep-revision", "--data-dir", path + ".kept");
        Assert.Contains("The revision was not raised", kept.Output, StringComparison.Ordinal);
        await CheckAsync(go.Etcd, members[0], path + ".kept");
    }

    /// <summary>
    /// The only voter has lost its database. The new cluster is built from the data of the learner, which uses a separate
    /// --wal-dir.
    /// </summary>
    [Fact]
    public async Task Etcdutl_recover_builds_a_cluster_from_the_log_or_a_learner_when_the_only_voter_has_lost_its_database()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember voter = cluster.Members[0];
        await using var learner = new ClusterMember("m2", Host.Loopback(), Programs.Etcd);
        string log = learner.DataDirectory + ".wal";
        learner.ExtraArguments.Add($"--wal-dir={log}");
        await Ctl.To(voter).RunAsync("member", "add", "m2", "--learner", $"--peer-urls={learner.Host.PeerUrl}", LongTimeout);
        learner.Start($"{voter.PeerEntry},{learner.PeerEntry}", "existing");
        for (int key = 0; key < Keys; key++)
        {
            await Ctl.To(voter).RunAsync("put", $"k{key}", $"{key}", LongTimeout);
        }

        await Ctl.To(learner).UntilAsync(output => output.Split('\n').Length > 2 * Keys,
            "get", "k", "--prefix", "--consistency=s");
        await voter.KillAsync();
        await learner.KillAsync();

        string path = voter.DataDirectory;
        File.Delete($"{path}/member/snap/db");
        Command rebuilt = await RecoverAsync(path, "--apply", "--data-dir", path + ".rebuilt");
        Assert.Contains("The current revision was raised", rebuilt.Output, StringComparison.Ordinal);
        await CheckAsync(Programs.Etcd, voter, path + ".rebuilt");

        Array.ForEach(Directory.GetFiles($"{path}/member/wal"), File.Delete);
        Command refused = await RecoverAsync(path, "--apply", "--data-dir", path + ".new");
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("member/snap/db", refused.Output + refused.Error, StringComparison.Ordinal);
        Assert.Contains("etcdutl backup restore LOCATION", refused.Error, StringComparison.Ordinal);
        Assert.False(Directory.Exists(path + ".new"));

        Command applied = await RecoverAsync(learner.DataDirectory, "--wal-dir", log, "--apply", "--data-dir", path + ".new");
        Assert.True(applied.ExitCode == 0, applied.ToString());
        Assert.Contains("the quorum is lost", applied.Output, StringComparison.Ordinal);
        await CheckAsync(Programs.Etcd, learner, path + ".new");
    }

    private static Task<Command> RecoverAsync(params string[] words) => Command.RunAsync(Programs.Etcdutl, ["recover", .. words]);

    private static async Task CheckAsync(string program, ClusterMember old, string directory)
    {
        await using RunningProgram member = RunningProgram.Start(program,
        [
            "--name", old.Name, "--data-dir", directory, "--listen-client-urls", old.Host.ClientUrl, "--advertise-client-urls",
                old.Host.ClientUrl,
            "--listen-peer-urls", old.Host.PeerUrl,
        ]);
        Ctl ctl = Ctl.To(old);
        await ctl.UntilAsync(_ => true, "put", "after", "1", LongTimeout);
        Assert.Equal(Keys, (await ctl.RunAsync("get", "k", "--prefix", "--keys-only", LongTimeout))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Length);
        Assert.Single((await ctl.RunAsync("member", "list", LongTimeout)).Split('\n', StringSplitOptions.RemoveEmptyEntries));
    }

    /// <summary>Lists the path and SHA-256 hash of every file in the directory.</summary>
    private static async Task<string> FilesOfAsync(string directory)
    {
        var all = new List<string>();
        foreach (string path in Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories)
            .Order(StringComparer.Ordinal))
        {
            await using FileStream file = File.OpenRead(path);
            all.Add($"{path} {Convert.ToHexString(await System.Security.Cryptography.SHA256.HashDataAsync(file))}");
        }

        return string.Join('\n', all);
    }
}
