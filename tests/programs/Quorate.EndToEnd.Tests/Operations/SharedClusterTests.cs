using System.Text;
using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>The life of teams on a shared cluster, as docs/operations/limits.md describes it.</summary>
public sealed class SharedClusterTests : IDisposable
{
    private const string Login = "ETCDCTL_USER=root:secret ETCDCTL_DIAL_TIMEOUT=1m ETCDCTL_COMMAND_TIMEOUT=1m";

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public Task Ten_teams_come_move_and_go_without_a_denied_call() => RunTeamsAsync(Programs.Etcd, hasLimits: true);

    [Theory]
    [GoReleases]
    public Task Ten_teams_come_move_and_go_on_Go_etcd(string release) => RunTeamsAsync(GoEtcd.Of(release).Etcd, hasLimits: false);

    [Fact]
    public async Task A_team_gets_access_and_moves_to_a_cluster_of_its_own_and_is_offboarded_as_the_manual_says()
    {
        await using TestCluster shared = await StartAsync(Programs.Etcd), own = await TestCluster.StartAsync([Programs.Etcd]);
        await using EtcdClient root = Connect(shared, "root"), destination = Patient.Client(own.Members[0].Host.ClientUrl);
        var shell = new ManualShell(shared, _folder);
        Task<string> TypeAsync(string block) => shell.RunAsync($"export {Login}\n{block}");
        string page = File.ReadAllText(CommandLines.OperatorFilesTests.InRepository("docs/operations/limits.md"));
        string[] access = ManualShell.Blocks("limits.md", "Keep access in a file");
        await TypeAsync(access[0]);
        File.WriteAllText($"{_folder}/access.json", Regex.Match(page, "(?s)```json\n(.*?)```").Groups[1].Value);
        await ImportAsync();
        await root.ChangePasswordAsync("team-a", "secret");
        await using EtcdClient team = Connect(shared, "team-a");
        await team.PutAsync("/team-a/early", "1");
        await team.PutAsync("/team-a/gone", "1");
        await TypeAsync("etcdctl put /team-a/lock 1 --lease=$(etcdctl lease grant 3600 | cut -d' ' -f2)");
        await destination.PutAsync("/team-a/of-a-rehearsal", "1");

        string[] move = ManualShell.Blocks("limits.md", "Move a team to its own cluster");
        await using RunningProgram mirror = shell.Start(
            $"env {Login} {move[0].Replace("10.0.0.4:2379", own.Members[0].Host.ClientUrl, StringComparison.Ordinal)}");
        await mirror.PrintedAsync("Reached revision");
        await team.PutAsync("/team-a/late", "1");
        await team.DeleteAsync("/team-a/gone");
        await root.PutAsync("/team-b/busy", "1");
        string revision = Regex.Match(await TypeAsync(move[1]), @"""Revision"" : (\d+)").Groups[1].Value;
        await Assert.ThrowsAsync<EtcdException>(() => team.PutAsync("/team-a/too-late", "1"));
        await mirror.PrintedAsync($"Reached revision {revision} of the source");

        Assert.Equal("/team-a/early\n\n/team-a/late\n\n",
            await Ctl.To(own.Members[0]).RunAsync("get", "--prefix", "", "--keys-only", "--command-timeout=1m"));

        await mirror.StopAsync();
        File.WriteAllText($"{_folder}/access.json", """{"users": {"root": ["root"]}, "limits": []}""");
        Assert.Contains("delete  user \"team-a\": role \"team-a\"",
            await TypeAsync($"{access[1].Split('\n')[^1].Split('#')[0]} && exit 1; test $? = 6"));
        await ImportAsync();
        await TypeAsync(ManualShell.Block("limits.md", "Offboard a team"));
        await Assert.ThrowsAsync<EtcdException>(() => team.GetAsync("/team-a/early"));
        Assert.Contains("/team-a/late", File.ReadAllText($"{_folder}/team-a.json"));
        Assert.Equal("/team-b/busy\n\n", await TypeAsync("etcdctl get --prefix '' --keys-only; etcdctl limit list"));

        async Task ImportAsync()
        {
            string digest = Regex.Match(await TypeAsync(access[1].Split('\n')[0]), @"--plan-digest=(\S+)").Groups[1].Value;
            await TypeAsync(access[1].Replace("DIGEST", digest, StringComparison.Ordinal));
        }
    }

    private static async Task<TestCluster> StartAsync(string program)
    {
        TestCluster cluster = await TestCluster.StartAsync([program], "--bcrypt-cost=4");
        await using EtcdClient client = Patient.Client(cluster.Members[0].Host.ClientUrl);
        await client.AddUserAsync("root", "secret");
        await client.GrantRoleAsync("root", "root");
        await client.EnableAuthAsync();
        return cluster;
    }

    private static EtcdClient Connect(TestCluster cluster, string user) =>
        new(Patient.Options with { Endpoints = [cluster.Members[0].Host.ClientUrl], User = user, Password = "secret" });

    /// <param name="shift">Team N has the role N + shift, so a change of it makes all teams swap roles in a circle.</param>
    /// <param name="shared">What all teams may do under /shared/. Another permission of their role begins at that key.</param>
    private static string FileOf(int teams, int shift, string shared, params string[] folders)
    {
        string Each(Func<int, string> entry) => string.Join(",\n", Enumerable.Range(0, teams).Select(entry));
        string RoleOf(int team) => $"\"r{(team + shift) % 10}\"";
        string Permissions(int team) =>
            string.Join(',', folders.Select(folder => $$"""{"allow": "readwrite", "prefix": "{{folder}}{{team}}/"}"""));
        return $$"""
            {"roles": {
              "all": [{"allow": "read", "key": "/shared/"}, {"allow": "{{shared}}", "prefix": "/shared/"}],
              {{Each(team => $"{RoleOf(team)}: [{Permissions(team)}]")}}
            },
            "users": { {{Each(team => $"\"team{team}\": [\"all\", {RoleOf(team)}]")}} },
            "limits": [ {{Each(team => $$"""{"user": "team{{team}}", "watchers": 50}""")}} ]}
            """;
    }

    private static async Task RunTeamsAsync(string program, bool hasLimits)
    {
        await using TestCluster cluster = await StartAsync(program);
        await using EtcdClient root = Connect(cluster, "root");
        string[] options = ["--user=root:secret", "--dial-timeout=1m", "--command-timeout=1m"];
        Ctl ctl = Ctl.To(cluster.Members[0]) with { Options = options };
        async Task<string> ImportAsync(string file, int code = 0, params string[] flags)
        {
            Command command = await ctl.TryWithInputAsync(file,
                ["auth", "import", "-", "--delete", .. flags is [] ? ["-y"] : flags]);
            Assert.True(command.ExitCode == code, command.Output + command.Error);
            return command.Output;
        }

        string onboarding = await ImportAsync(FileOf(10, 0, "readwrite", "/old/"));
        Assert.Equal(!hasLimits, onboarding.Contains("limits are skipped", StringComparison.Ordinal));
        await Task.WhenAll(Enumerable.Range(0, 10).Select(team => root.ChangePasswordAsync($"team{team}", "secret")));
        await using var teams = new Teams(root, [.. Enumerable.Range(0, 10).Select(team => Connect(cluster, $"team{team}"))]);

        await teams.WorkAsync(10, "/old/", async () =>
            Assert.Contains("Temporary roles", await ImportAsync(FileOf(10, 1, "read", "/old/", "/new/"))));
        await teams.WorkAsync(9, "/new/", async () =>
        {
            string file = FileOf(10, 2, "read", "/new/");
            await ImportAsync(file);
            await root.GrantRoleAsync("team3", "root");
            await root.AddUserAsync("intern", "secret");
            Assert.StartsWith("delete  user \"intern\"\nrevoke  user \"team3\", role \"root\"\nThe plan has 2 changes.",
                await ImportAsync(file, 6, "--dry-run", "--exit-code"));
            await ImportAsync(file);
            await ImportAsync(FileOf(9, 2, "read", "/new/"));
            await ImportAsync(await ctl.RunAsync("auth", "export"), 0, "--dry-run", "--exit-code");
        });

        foreach ((int team, string key) in ((int, string)[])[(0, "/old/0/k"), (0, "/new/1/k"), (0, "/shared/k"), (9, "/new/9/k")])
        {
            Assert.Matches("permission denied|authentication failed",
                (await Assert.ThrowsAsync<EtcdException>(() => teams.Clients[team].PutAsync(key, "1"))).Message);
        }

        Assert.Equal(hasLimits ? 19 : 10, (await root.ListRolesAsync()).Count);
    }

    private sealed class Teams(EtcdClient root, EtcdClient[] clients) : IAsyncDisposable
    {
        public EtcdClient[] Clients => clients;

        public async ValueTask DisposeAsync() => await Task.WhenAll(clients.Select(client => client.DisposeAsync().AsTask()));

        /// <summary>Lets the first teams write and watch in a folder, and read and watch /shared/, throughout a change.</summary>
        public async Task WorkAsync(int count, string folder, Func<Task> change)
        {
            using var done = new CancellationTokenSource();
            string[] prefixes = [.. Enumerable.Range(0, count).Select(team => $"{folder}{team}/")];
            long start = (await root.RangeAsync(KeyRange.Single("any"), new())).Revision + 1;
            List<IAsyncEnumerator<WatchBatch>> watches = [.. prefixes.SelectMany((prefix, team) =>
                ((string[])[prefix, "/shared/"]).Select(watched =>
                    clients[team].WatchAsync(KeyRange.Prefix(watched), new() { StartRevision = start }).GetAsyncEnumerator()))];
            await AssertWatchesRunAsync("begin");
            Task writing = Task.WhenAll(prefixes.Select((prefix, team) => WriteAsync(clients[team], prefix, done.Token)));
            try
            {
                await change();
            }
            finally
            {
                await done.CancelAsync();
            }

            await writing;
            await AssertWatchesRunAsync("end");
            await Task.WhenAll(watches.Select(watch => watch.DisposeAsync().AsTask()));

            async Task AssertWatchesRunAsync(string mark)
            {
                await Task.WhenAll(prefixes.Append("/shared/").Select(prefix => root.PutAsync(prefix + mark, "1")));
                foreach (IAsyncEnumerator<WatchBatch> watch in watches)
                {
                    do
                    {
                        Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1)));
                    }
                    while (!watch.Current.Events.Any(each => each.Pair.Key.Span.EndsWith(Encoding.UTF8.GetBytes(mark))));
                }
            }
        }

        private static async Task WriteAsync(EtcdClient client, string prefix, CancellationToken done)
        {
            while (!done.IsCancellationRequested)
            {
                try
                {
                    await client.PutAsync(prefix + "key", "1");
                    await client.GetAsync("/shared/key");
                }
                catch (EtcdException error) when (error.Kind == EtcdErrorKind.AuthOldRevision)
                {
                    // No denial: a change has overtaken each of the client's attempts, and the member asks for another.
                }

                await Task.Delay(5, CancellationToken.None);
            }
        }
    }
}
