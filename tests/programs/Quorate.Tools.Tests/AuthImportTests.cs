using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests;

/// <summary>Runs "auth export" and "auth import" against a member.</summary>
[Collection("console")]
public sealed class AuthImportTests : IAsyncDisposable
{
    private const string Team = """
        {
          "roles": {
            "a": [
              {"allow": "readwrite", "prefix": "/a/"}
            ]
          },
          "users": {
            "ann": ["a"]
          },
          "limits": [
            {"prefix": "/a/", "bytes": "1MB"},
            {"user": "ann", "watchers": 5}
          ]
        }

        """;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-access-").FullName;
    private EtcdTestCluster _cluster = null!;
    private string[] _login = [];

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_plan_is_shown_then_written_once_and_exported_again()
    {
        await StartAsync();
        string plan = await RunAsync("auth import - --dry-run --exit-code", Team, ExitCodes.Differs);
        Assert.StartsWith("""
            create  role "a"
            grant   role "a", prefix "/a/": readwrite
            create  user "ann"
            grant   user "ann", role "a"
            create  limit of prefix "/a/", bytes: 1MB
            create  limit of user "ann", watchers: 5
            The plan has 6 changes.
            Warning: nothing compacts this cluster
            """, plan);
        Assert.DoesNotContain("JWT", plan);
        Assert.Contains("--yes is required", await RunAsync("auth import -", Team, 1));
        Assert.Contains("\"type\":\"plan\",\"planDigest\":", await RunAsync("auth import - --dry-run -w json", Team));
        Assert.Equal("", await RunAsync("role list"));

        Assert.EndsWith("Made 6 changes.\n", await RunAsync(CommandIn(plan), Team));
        string status = await RunAsync("auth status");
        Assert.Equal("There is nothing to import.\n", await RunAsync(CommandIn(plan), Team));
        await RunAsync("auth import - --dry-run --exit-code --delete", Team);
        Assert.Equal(status, await RunAsync("auth status"));
        await RunAsync($"auth export --out {_folder}/access.json");
        Assert.Equal([Team, Team], (string[])[File.ReadAllText($"{_folder}/access.json"), await RunAsync("auth export")]);
    }

    [Fact]
    public async Task Passwords_stay_and_a_new_user_has_none_that_anybody_knows()
    {
        await StartAsync("user add root:secret", "user add bob:his", "auth enable");
        _login = ["--user=root:secret"];
        await RunAsync("auth import - -y", Team.Replace("\"ann\": [", "\"bob\": [\"a\"], \"ann\": ["));
        await using EtcdClient guesser = Connect(options => options with { User = "ann", Password = "" });
        Assert.Contains("authentication failed", (await Assert.ThrowsAsync<EtcdException>(() =>
            guesser.AuthenticateAsync(TestContext.Current.CancellationToken))).Message);
        await RunAsync("user passwd ann --interactive=false", "hers\n");
        _login = [];
        await RunAllAsync("put /a/1 1 --user=ann:hers", "put /a/1 2 --user=bob:his");
    }

    [Theory]
    [InlineData("\"root\": [], \"ops\": [\"root\"]", "line 1: the user root would lose the role root")]
    [InlineData("\"ops\": []", "line 1: your own user \"ops\" would lose the role root")]
    [InlineData("\"ann\": []", "would delete your own user \"ops\"")]
    [InlineData("", "the file lists no user or role")]
    public async Task Neither_root_nor_the_caller_is_locked_out(string users, string message)
    {
        await StartAsync("user add root:secret", "user add ops:secret", "user grant-role ops root", "auth enable");
        _login = ["--user=ops:secret"];
        string before = await RunAsync("auth export");
        Assert.Contains(message, await RunAsync("auth import - -y --delete", $"{{\"users\": {{{users}}}}}", 3));
        await RunAsync("auth import - -y --delete", """{"users": {"ops": ["root"]}}""");
        Assert.Equal(before, await RunAsync("auth export"));
    }

    [Fact]
    public async Task Root_is_not_added_with_a_password_that_nobody_knows()
    {
        await StartAsync();
        string file = Team.Replace("\"ann\": [", "\"root\": [\"root\"], \"ann\": [");
        Assert.Contains("line 8: the cluster has no user root", await RunAsync("auth import - -y", file, 3));
        Assert.Equal("", await RunAsync("user list"));

        await RunAsync("user add root:secret");
        await RunAsync("auth import - -y", file);
        await RunAsync("auth enable");
        Assert.Equal("ann\nroot\n", await RunAsync("user list --user=root:secret"));
    }

    [Fact]
    public async Task A_caller_is_also_known_by_its_certificate()
    {
        await StartAsync("user add ann --no-password", "user grant-role ann root");
        new ExternalIssuer(_folder, "company").Issue("ann", "CN=ann");
        var tls = EtcdTls.FromFiles(certificateFile: $"{_folder}/ann.crt", keyFile: $"{_folder}/ann.key");
        Assert.Contains("line 8: your own user \"ann\" would lose the role root",
            (await Assert.ThrowsAsync<CommandException>(() =>
                ImportAtTerminalAsync(() => Task.CompletedTask, options => options with { Tls = tls }))).Message);
    }

    [Fact]
    public async Task An_observer_checks_for_drift_but_cannot_mend_it()
    {
        await StartAsync("user add root:secret", "user add job:secret", "role add quorate-observer",
            "user grant-role job quorate-observer");
        await RunAsync("auth import - -y", Team);
        await RunAsync("auth enable");
        _login = ["--user=job:secret"];
        string file = await RunAsync("auth export");
        await RunAsync("auth import - --dry-run --exit-code --delete", file);
        file = file.Replace("1MB", "2MB");
        await RunAsync("auth import - --dry-run --exit-code --delete", file, ExitCodes.Differs);
        Assert.Contains("permission denied", await RunAsync("auth import - -y", file, 1));
    }

    [Fact]
    public async Task An_import_outlasts_the_JWTs_that_it_ends()
    {
        File.WriteAllText($"{_folder}/key", new string('k', 32));
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
            (options.Flags["bcrypt-cost"], options.Flags["auth-token"]) = ("4", $"jwt,sign-method=HS256,priv-key={_folder}/key"));
        await RunAllAsync("user add root:secret", "auth enable");
        Assert.Contains("could end the token", await RunAsync("auth import - -y --auth-jwt-token=t", Team, 128));
        Assert.Matches("(?s)The members issue JWTs.*Made 6 changes", await RunAsync("auth import - -y --user=root:secret", Team));
    }

    [Fact]
    public async Task A_plan_names_what_the_file_lacks_and_the_roles_of_a_user_that_it_deletes()
    {
        await StartAsync("user add root:p", "user add intern:p", "role add b", "user grant-role intern root",
            "role add quorate-pause:1");
        await RunAsync("auth import - -y", Team);

        Assert.Equal("""
            keep    user "intern": role "root"
            keep    role "b"
            There is nothing to import.
            The file lacks the users and roles marked "keep". They keep their access unless you give --delete.

            """, await RunAsync("auth import - --dry-run --exit-code", Team));
        Assert.Contains("""{"type":"unlisted","subject":"role """, await RunAsync("auth import - --dry-run -w json", Team));
        string plan = await RunAsync("auth import - --dry-run --exit-code --delete", Team, ExitCodes.Differs);
        Assert.StartsWith("delete  role \"b\"\ndelete  user \"intern\": role \"root\"\nThe plan has 2 changes.", plan);
        await RunAsync("user grant-role intern a");
        Assert.Contains("have changed since the plan", await RunAsync(CommandIn(plan), Team, 1));
    }

    [Theory]
    [InlineData("""{"roles": {"a": [{"allow": "read", "prefix": "/a/*"}]}}""")]
    [InlineData("""{"roles": {"a": [{"allow": "read", "key": "/a/*"}]}}""")]
    [InlineData("""{"limits": [{"prefix": "/a/*", "keys": 1}]}""")]
    public async Task A_star_at_the_end_is_pointed_out_when_it_is_new(string file)
    {
        await StartAsync();
        Assert.Contains("the * in \"/a/*\" is no wildcard", await RunAsync("auth import - -y", file));
        Assert.DoesNotContain("wildcard", await RunAsync("auth import - -y", file));
    }

    [Theory]
    [InlineData("/b/", "limits of bytes allow 120 MB in all, but the quota is 100 MB")]
    [InlineData("/a/inner/", "")]
    public async Task The_import_and_limit_set_warn_of_limits_that_add_up_to_more_than_the_quota(string prefix, string warning)
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
        {
            options.Flags["quota-backend-bytes"] = "100000000";
            options.Flags["auto-compaction-retention"] = "1h";
        });
        Assert.DoesNotContain("Warning", await RunAsync("limit set prefix /a/ --bytes=60MB"));

        string plan = await RunAsync("auth import - --dry-run", $$"""{"limits": [{"prefix": "{{prefix}}", "bytes": "60MB"}]}""");
        string set = await RunAsync($"limit set prefix {prefix} --bytes=60MB");

        Assert.All([plan, set],
            output => Assert.Equal(warning, Regex.Match(output, "Warning: the (.*?MB.*?MB)").Groups[1].Value));
    }

    [Fact]
    public async Task Others_stay_unless_they_are_deleted_with_their_limits()
    {
        await StartAsync("user add bob:b", "role add b", "user grant-role bob b", "limit set user bob --leases=1",
            "limit set prefix /b/ --keys=1", "role add quorate-pause:1", "user add ann:a", "user grant-role ann b",
            "limit set user ann --leases=1");
        await RunAsync("auth import - -y", Team);
        Assert.Equal("User: ann\nRoles: a\nUser: bob\nRoles: b\n",
            await RunAsync("user get ann") + await RunAsync("user get bob"));
        Assert.Equal(["/a/", "/b/", "ann", "bob"], await LimitedAsync());

        // A file that is silent on limits, such as an export of Go etcd, takes only those of the users that it deletes.
        await RunAsync("auth import - -y --delete", Team[..Team.IndexOf(",\n  \"limits\"", StringComparison.Ordinal)] + "}");
        Assert.Equal(["/a/", "/b/", "ann"], await LimitedAsync());
        await RunAsync("auth import - -y --delete", Team);
        Assert.Equal(Team, await RunAsync("auth export"));
        Assert.Contains("quorate-pause:1", await RunAsync("role list"));
    }

    [Fact]
    public async Task A_digest_admits_no_change_that_was_not_reviewed()
    {
        await StartAsync();
        string keeping = CommandIn(await RunAsync("auth import - --dry-run", Team));
        string deleting = CommandIn(await RunAsync("auth import - --dry-run --delete", Team));
        Assert.Contains("the file or --delete has changed", await RunAsync($"{keeping} --delete", Team, 1));
        Assert.Contains("the file or --delete has changed", await RunAsync(keeping, Team.Replace("1MB", "2MB"), 1));
        await RunAsync("user add bob:b");
        Assert.Contains("have changed since the plan", await RunAsync(deleting, Team, 1));
        Assert.Equal("", await RunAsync("role list"));
        await RunAsync(keeping, $"// reviewed\n{Team}");
    }

    [Theory]
    [InlineData("limit set prefix /a/ --bytes=1GB")]
    [InlineData("role revoke-permission a /a/ --prefix")]
    public async Task A_digest_admits_no_change_of_a_value_that_the_plan_changes_too(string change)
    {
        await StartAsync();
        await RunAsync("auth import - -y", Team);
        string file = Team.Replace("1MB", "2MB").Replace("readwrite", "read");
        string command = CommandIn(await RunAsync("auth import - --dry-run", file));
        await RunAsync(change);
        string before = await RunAsync("auth export");

        Assert.Contains("have changed since the plan", await RunAsync(command, file, 1));
        Assert.Equal(before, await RunAsync("auth export"));
    }

    [Fact]
    public async Task A_stopped_import_needs_a_new_review_and_has_recorded_nothing()
    {
        await StartAsync();
        string file = Team.Replace("\"prefix\": \"/a/\"}", $"\"prefix\": \"/{new string('a', 9000)}/\"}}");
        string command = CommandIn(await RunAsync("auth import - --dry-run --delete", file));
        string stopped = await RunAsync(command, file, 1);
        Assert.Contains("Stopped after 4 of 6 calls", stopped);
        Assert.Contains("have changed since the plan", await RunAsync(command, file, 1));

        Assert.Matches("(?s)The plan has 2 changes.*--yes is required", await RunAsync(CommandIn(stopped), file, 1));
        Assert.DoesNotContain("quorate-import", await RunAsync("role list"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_plan_is_checked_again_after_the_question(bool changesMeanwhile)
    {
        await StartAsync();
        await using EtcdClient client = Connect(options => options);

        Exception? refusal = await Record.ExceptionAsync(() => ImportAtTerminalAsync(
            () => changesMeanwhile ? client.AddUserAsync("bob", "b") : Task.CompletedTask, options => options));

        Assert.Equal(changesMeanwhile, refusal is CommandException);
        Assert.Equal(changesMeanwhile ? "bob\n" : "ann\n", await RunAsync("user list"));
    }

    private static string CommandIn(string output) => Regex.Match(output, " etcdctl (auth import .*)").Groups[1].Value;

    private EtcdClient Connect(Func<EtcdClientOptions, EtcdClientOptions> configure) =>
        new(configure(Patient.Options with { Endpoints = _cluster.Endpoints }));

    private async Task ImportAtTerminalAsync(Func<Task> beforeAnswer, Func<EtcdClientOptions, EtcdClientOptions> configure)
    {
        File.WriteAllText($"{_folder}/access.json", Team);
        using var keyboard = new Keyboard(beforeAnswer);
        FlagSet flags = AuthImportCommand.Flags(CtlFlags.Define());
        flags.Set("delete", "true");
        await new AuthImportCommand(new("etcdctl", flags, [$"{_folder}/access.json"],
            new CommandStreams(TextWriter.Null, TextWriter.Null, keyboard), () => Task.FromResult(Connect(configure))))
            .RunAsync();
    }

    private async Task<string[]> LimitedAsync() =>
        [.. (await RunAsync("limit list")).Split('\n')[..^1].Select(line => line.Split('"')[1]).Order(StringComparer.Ordinal)];

    private async Task StartAsync(params string[] lines)
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
            (options.Flags["bcrypt-cost"], options.Flags["max-request-bytes"]) = ("4", "9000"));
        await RunAllAsync(lines);
    }

    private async Task RunAllAsync(params string[] lines)
    {
        foreach (string line in lines)
        {
            await RunAsync(line);
        }
    }

    private async Task<string> RunAsync(string line, string input = "", int code = 0)
    {
        (int actual, string output, string error) = await InProcessEtcdctl.RunAsync([.. line.Split(' '), .. _login], input,
            asHex: false, ("ETCDCTL_ENDPOINTS", _cluster.Endpoints[0]));
        Assert.True(actual == code, output + error);
        return output + error;
    }
}
