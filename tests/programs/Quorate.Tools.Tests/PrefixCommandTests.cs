using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests;

/// <summary>Runs the commands of etcdctl that work on a whole prefix against a member with low limits.</summary>
[Collection("console")]
public sealed class PrefixCommandTests : IAsyncLifetime
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-export-").FullName;
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
            (options.Flags["max-txn-ops"], options.Flags["max-request-bytes"], options.Flags["bcrypt-cost"]) =
                ("2", "9000", "4"));
        _client = Connect();
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    [Theory]
    [InlineData("--rev")]
    [InlineData("--revision")]
    public async Task Both_spellings_name_a_revision(string flag)
    {
        await PutAsync("/s/a=first", "/s/a=second");
        Assert.Contains("first", await RunAsync($"export /s/ {flag} 2"));
        await RunAsync($"undo /s/ {flag}=2 --yes");
        Assert.Equal("/s/a\nfirst\n", await RunAsync("get /s/a"));
    }

    [Fact]
    public async Task The_status_has_the_term_in_one_field() => Assert.Single(
        (await RunAsync("endpoint status -w fields")).Split('\n'), line => line.Contains("\"RaftTerm\""));

    [Fact]
    public async Task An_export_is_sorted_readable_and_of_one_revision()
    {
        await PutAsync("/s/text=größe \"1\"", "/s/lines=a\nb\n", "/s/binary=\0", "/t=outside");
        await RunAsync($"put /s/lock 1 --lease={await GrantAsync()}");
        await PutAsync("/s/text=later");
        Assert.Equal("""
            {
              "prefix": "/s/",
              "keys": [
                {"key": "/s/binary", "valueBase64": "AA=="},
                {"key": "/s/lines", "lines": [
                  "a",
                  "b",
                  ""
                ]},
                {"key": "/s/lock", "leased": true, "value": "1"},
                {"key": "/s/text", "value": "größe \"1\""}
              ]
            }

            """, await RunAsync("export /s/ --rev=6"));
    }

    [Theory]
    [InlineData(true, false, "")]
    [InlineData(true, true, "Exported 1 key at revision 2.")]
    [InlineData(false, false, "Exported 1 key at revision 2.")]
    public async Task The_summary_of_an_export_never_shares_a_terminal_with_its_JSON(bool merges, bool toFile, string summary)
    {
        await PutAsync("/s/a=1");
        using var error = new StringWriter();
        FlagSet flags = ExportCommand.Flags(CtlFlags.Define());
        flags.Set("out", toFile ? Path.Combine(_folder, "f") : "-");
        await ExportCommand.RunAsync(new PrefixCommandContext("etcdctl", flags, ["/s/"],
            new CommandStreams(TextWriter.Null, error, null) { MergesStreams = merges }, () => Task.FromResult(Connect())));
        Assert.Equal(summary, error.ToString().TrimEnd());
    }

    [Theory]
    [InlineData("/registry/x", "1")]
    [InlineData("/other/x", "{'apiVersion':'a/v1','metadata':{'creationTimestamp':'2026-01-01T00:00:00Z','uid':'1'}}")]
    public async Task Only_the_Kubernetes_objects_of_an_import_are_written_alone_and_deleted_last(string key, string value)
    {
        await PutAsync("/old=0", "/registry/old=0");
        string file = $$"""
            {"keys":[{"key":"/a","value":""},{"key":"/b","value":""},{"key":"/c","value":""},
            {"key":"{{key}}","value":"{{value.Replace("'", "\\\"", StringComparison.Ordinal)}}"},
            {"key":"/y","value":""},{"key":"/z","value":""}]}
            """;
        Assert.Contains("Keys that look like Kubernetes objects: 2 of 8",
            await RunAsync("import - -y --delete --all-keys", file));

        // The member allows two keys in a transaction. Revision 4 has deleted /old, and revision 8 has deleted /registry/old.
        Assert.Equal([4, 5, 5, 6, 7, 7], (await _client.GetPrefixAsync("/")).Select(pair => pair.ModRevision));
        Assert.Equal("/registry/old\n0\n", await RunAsync("get /registry/old --rev=7"));
        Assert.Equal("", await RunAsync("get /registry/old --rev=8"));
    }

    [Fact]
    public async Task The_plan_shows_what_plain_text_becomes_when_it_is_read_as_base64()
    {
        string plan = await RunAsync("import - --dry-run", """{"kvs":[{"key":"L3AvYQ==","value":"true"}]}""");
        Assert.StartsWith("The file has its keys and values in base64.", plan);
        Assert.Contains("""create  "/p/a"  "\xb6\xbb\x9e""", plan);
    }

    [Theory]
    [InlineData(8_900, 0)]
    [InlineData(8_970, 1)]
    [InlineData(500_000, 1)]
    [InlineData(600_000, 1)]
    public async Task A_dry_run_refuses_the_same_values_as_an_import(int bytes, int code)
    {
        string file = FileOf("1", new string('x', bytes));
        string output = await RunAsync("import - --dry-run", file, code);

        Assert.Equal(code == 1, output.Contains($"The key \"/p/b\", with a value of {bytes} bytes"));
        Assert.Equal("", await StateAsync());
        await RunAsync("import - --yes", file, code);
    }

    [Fact]
    public async Task A_dry_run_needs_no_permission_to_write_even_near_the_request_limit()
    {
        await RunAllAsync("user add root:p", "user add reader:p", "role add r", "role grant-permission r read /p/ --prefix",
            "user grant-role reader r", "auth enable");

        await RunAsync("import - --dry-run --user=reader:p", FileOf(new string('x', 8_900)));
    }

    [Fact]
    public async Task An_export_without_keys_replaces_only_a_file_without_keys()
    {
        await PutAsync("/s/a=1");
        await RunAllAsync("export /none/ --out ~/f", "export /none/ --out ~/f", "export /s/ --out ~/f");
        Assert.Contains("no key begins with \"/z/\"", await RunAsync("export /z/ --out ~/f", code: 1));
        Assert.Equal(await RunAsync("export /s/"), await File.ReadAllTextAsync(Assert.Single(Directory.GetFiles(_folder))));
    }

    [Fact]
    public async Task Only_a_complete_export_replaces_the_file()
    {
        await PutAsync("/s/a=1", "/s/a=2");
        await RunAsync("compaction 3");
        string path = Path.Combine(_folder, "f");
        await File.WriteAllTextAsync(path, "old");
        Assert.Contains("revision 2 has been compacted", await RunAsync("export /s/ --rev=2 --out ~/f", code: 1));
        Assert.Equal("old", await File.ReadAllTextAsync(path));
        await RunAsync("export /s/ --out ~/f");
        Assert.Equal(await RunAsync("export /s/"), await File.ReadAllTextAsync(path));
        Assert.Equal([path], Directory.GetFiles(_folder));
    }

    [Theory]
    [InlineData("export /s/", "")]
    [InlineData("get /s/ --prefix -w json", " --prefix=/s/")]
    [InlineData("get /s/ --prefix -w json --hex --order=DESCEND", " --prefix=/s/")]
    public async Task An_import_moves_a_prefix_deletes_only_when_asked_and_can_be_undone(string export, string flags)
    {
        await PutAsync("/s/a=1", "/s/b=", "/s/c=3", "/p/a=0", "/p/x=9");
        string file = await RunAsync(export), import = "import - --dest-prefix=/p/" + flags;
        Assert.Contains("2 to create, 1 to update, 0 to delete", await RunAsync($"{import} --dry-run", file));
        Assert.Contains("--yes is required", await RunAsync(import, file, code: 1));
        Assert.Equal("a=0 x=9", await StateAsync());
        await RunAsync($"{import} --yes", file);
        Assert.Equal("a=1 b= c=3 x=9", await StateAsync());
        Assert.Contains("There is nothing to import.", await RunAsync(import, file));
        string output = await RunAsync($"{import} --yes --delete", file);
        Assert.Equal("a=1 b= c=3", await StateAsync());
        Assert.EndsWith("delete  \"/p/x\"\n", await RunAsync("changes /p/"));
        await RunAsync($"{CommandsIn(output)[^1]} --yes", file);
        Assert.Equal("a=1 b= c=3 x=9", await StateAsync());
    }

    [Theory]
    [InlineData("skip", "b=0@ lock=0@", "3 keys will be skipped")]
    [InlineData("permanent", "a=1 b=2", "1 key will be made permanent, because the lease cannot be imported")]
    [InlineData("1h", "a=1@ b=2", "1 key will be written with one new lease of 1h")]
    public async Task An_import_says_what_it_does_with_leased_keys(string policy, string state, string message)
    {
        string lease = await GrantAsync();
        await RunAllAsync($"put /s/a 1 --lease={lease}", "put /s/b 2", $"put /p/b 0 --lease={lease}",
            $"put /p/lock 0 --lease={lease}");
        string import = $"import - -y --dest-prefix=/p/ --delete --leased-keys={policy}", file = await RunAsync("export /s/");
        Assert.Contains(message, await RunAsync(import, file));
        Assert.Equal(state, await StateAsync());
        Assert.DoesNotContain("Wrote", await RunAsync(import, file));
    }

    /// <summary>The plan does not write /p/d, which is as in the file.</summary>
    [Theory]
    [InlineData("c", "c=theirs d=4")]
    [InlineData("d", "d=theirs")]
    public async Task An_import_writes_nothing_if_a_key_changes_before_the_confirmation(string key, string state)
    {
        await PutAsync("/p/d=4");
        string path = Path.Combine(_folder, "f");
        await File.WriteAllTextAsync(path, FileOf("1", "2", "3", "4"));
        using var keyboard = new Keyboard(() => PutAsync($"/p/{key}=theirs"));
        var context = new PrefixCommandContext("etcdctl", ImportCommand.Flags(CtlFlags.Define()), [path],
            new CommandStreams(TextWriter.Null, TextWriter.Null, keyboard), () => Task.FromResult(Connect()));
        CommandException error = await Assert.ThrowsAsync<CommandException>(() => ImportCommand.RunAsync(context));
        Assert.Equal($"nothing was written: somebody has changed \"/p/{key}\" meanwhile", error.Message);
        Assert.Equal(state, await StateAsync());
    }

    [Theory]
    [InlineData("put /p/a theirs", "1 key changed after revision 4", "a=theirs b=0 c=3 x=9")]
    [InlineData("put /p/c theirs", "1 key changed after revision 4", "b=0 c=theirs x=9")]
    [InlineData("put /p/new theirs", "1 key changed after revision 4", "b=0 c=3 new=theirs x=9")]
    [InlineData("put /p/b theirs --lease=7", "has got or lost a lease", "b=theirs@ c=3 x=9")]
    [InlineData("put /p/a theirs --lease=7", "has got or lost a lease", "a=theirs@ b=0 c=3 x=9")]
    [InlineData("put /p/lock theirs --lease=7", "Wrote 3 of 3", "a=1 b=2 c=3 lock=theirs@")]
    [InlineData("del /p/b", "a key of the file was deleted", "c=3 x=9")]
    [InlineData("del /p/c", "a key of the file was deleted", "b=0 x=9")]
    [InlineData("put /p/a 1", "Wrote 2 of 2", "a=1 b=2 c=3")]
    [InlineData("del /p/x", "Wrote 2 of 2", "a=1 b=2 c=3")]
    [InlineData("put /other 1", "Wrote 3 of 3", "a=1 b=2 c=3")]
    public async Task A_reviewed_plan_outlives_a_compaction_and_is_written_wholly_or_not_at_all(string change, string message,
        string state)
    {
        await PutAsync("/p/b=0", "/p/c=3", "/p/x=9");
        await _client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);
        string file = FileOf("1", "2", "3"), command = CommandsIn(await RunAsync("import - --delete --dry-run", file))[0];
        await RunAllAsync(change, "put /other 2", "compaction 6 --physical");
        Assert.Contains("file has changed", await RunAsync(command, FileOf("1"), code: 1));
        Assert.Contains(message, await RunAsync(command, file, code: message.StartsWith('W') ? 0 : 1));
        Assert.Equal(state, await StateAsync());
    }

    [Fact]
    public async Task The_owner_of_a_key_that_a_plan_skips_for_its_lease_may_write_it_again()
    {
        string beat = $"put /p/a owner --lease={await GrantAsync()}";
        await RunAsync(beat);
        string plan = await RunAsync("import - --dry-run", FileOf("1", "2"));
        await RunAsync(beat);
        await RunAsync(CommandsIn(plan)[0], FileOf("1", "2"));
        Assert.Equal("a=owner@ b=2", await StateAsync());
    }

    [Fact]
    public async Task The_digest_of_a_copy_does_not_approve_a_rename()
    {
        await PutAsync("/p/a=1");
        string command = CommandsIn(await RunAsync("copy /p/a /p/b --dry-run"))[0];
        await RunAsync(command);
        Assert.Contains("another cluster or request", await RunAsync(command.Replace("copy", "rename"), code: 1));
        Assert.Equal("a=1 b=1", await StateAsync());
    }

    [Fact]
    public async Task A_plan_revision_without_a_digest_finds_a_deletion_in_the_history()
    {
        await PutAsync("/p/a=0", "/p/b=0");
        await RunAsync("del /p/b");
        Assert.Contains("was deleted after revision 3",
            await RunAsync("import - -y --plan-revision=3", FileOf("1", "2"), code: 1));
        await RunAllAsync("put /other 1", "compaction 5");
        Assert.Contains("revision 4 is compacted", await RunAsync("import - -y --plan-revision=4", FileOf("1", "2"), code: 1));
        await RunAsync("import - -y --plan-revision=5", FileOf("1", "2"));
        Assert.Equal("a=1 b=2", await StateAsync());
    }

    [Fact]
    public async Task The_exit_code_of_a_dry_run_tells_whether_the_cluster_differs_from_the_file()
    {
        await RunAsync("import - --exit-code", FileOf("1"), code: 128);
        string plan = await RunAsync("import - --dry-run --exit-code", FileOf("1"), code: 6);
        await RunAsync(CommandsIn(plan)[0], FileOf("1"));
        await RunAsync("import - --dry-run --exit-code", FileOf("1"));
    }

    [Fact]
    public async Task A_plan_shows_every_changed_line_and_says_what_it_cuts()
    {
        string same = string.Concat(Enumerable.Range(0, 9).Select(number => $"line {number}\\n"));
        await RunAsync("import - -y", FileOf($"level: debug\\n{same}host: live"));
        Assert.Contains("""
            update  "/p/a"  86 B -> 86 B
                  - level: debug\n
                  + level: error\n
                    line 0\n
                  ... 7 unchanged lines
                    line 8\n
                  - host: live
                  + host: test
            create  "/p/b"  "line 0\nline 1\nline 2\nline 3\nline 4\nline 5\nline 6\nline 7\nline"... (63 B)
            Keys: 1 to create, 1 to update, 0 to delete, 0 to skip.
            The values of 1 key are shown only in part.
            """, await RunAsync("import - --dry-run", FileOf($"level: error\\n{same}host: test", same)));
    }

    [Fact]
    public async Task A_rename_keeps_leases_and_a_copy_says_that_an_overwritten_key_loses_its_own()
    {
        string lease = await GrantAsync();
        await RunAllAsync($"put /s/a 1 --lease={lease}", "put /s/b 2", "put /s/c 3", "put /one 4");
        string output = await RunAsync("rename /s/ /p/ --prefix -y");
        Assert.Matches("(?s)This is one transaction.*This takes several transactions.*Wrote 6 of 6 keys", output);
        Assert.Equal(("a=1@ b=2 c=3", ""), (await StateAsync(), await RunAsync("get /s/ --prefix")));

        Assert.Contains("The key or its destination has a lease.", await RunAsync("copy /one /p/a -y", code: 1));
        string plan = await RunAsync("copy /one /p/a --dry-run --leased-keys=permanent");
        Assert.Contains($"update  \"/p/a\"  \"1\" -> \"4\"  (lease {lease} -> no lease)", plan);
        Assert.Contains("1 key will be made permanent, as under the old name, in spite of a lease", plan);
        await RunAsync(CommandsIn(plan)[0]);
        Assert.Equal("a=4 b=2 c=3", await StateAsync());
        await RunAsync("put /p/a theirs");
        Assert.Contains("nothing was written: somebody has changed", await RunAsync(CommandsIn(plan)[0], code: 1));
    }

    [Theory]
    [InlineData("skip", "b=0@ c=3", "2 keys will be skipped")]
    [InlineData("permanent", "a=1 b=2 c=3", "1 key will be made permanent, because the lease cannot be copied")]
    [InlineData("1h", "a=1@ b=2 c=3", "1 key will be written with one new lease of 1h")]
    public async Task A_copy_treats_leased_keys_as_an_import_does(string policy, string state, string message)
    {
        string lease = await GrantAsync(), copy = $"copy /s/ /p/ --prefix -y --leased-keys={policy}";
        await RunAllAsync($"put /s/a 1 --lease={lease}", "put /s/b 2", "put /s/c 3", $"put /p/b 0 --lease={lease}");
        Assert.Contains(message, await RunAsync(copy));
        Assert.Equal(state, await StateAsync());
        Assert.DoesNotContain("Wrote", await RunAsync(copy));
        await RunAsync($"lease revoke {lease}");
        Assert.Equal(state.Replace("b=0@ ", ""), await StateAsync());
    }

    [Theory]
    [InlineData("put /s/lock again --lease=7", 0)]
    [InlineData("put /s/another 1 --lease=7", 0)]
    [InlineData("lease revoke 7", 0)]
    [InlineData("put /s/lock permanent", 1)]
    [InlineData("put /p/a theirs --lease=7", 1)]
    public async Task A_reviewed_copy_ignores_only_the_keys_that_it_skips_then_and_now(string change, int code)
    {
        await _client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);
        await RunAllAsync("put /s/a 1", "put /s/lock 1 --lease=7");
        string plan = await RunAsync("copy /s/ /p/ --prefix --dry-run");
        await RunAsync(change);
        await RunAsync(CommandsIn(plan)[0], code: code);
        Assert.Equal(code == 0, await StateAsync() == "a=1");
    }

    [Fact]
    public async Task A_rename_replaces_another_value_only_when_asked_to()
    {
        await PutAsync("/s/a=1", "/s/b=stale", "/p/a=1", "/p/b=fresh");
        Assert.Contains("add --overwrite", await RunAsync("rename /s/ /p/ --prefix -y", code: 1));
        Assert.Equal("a=1 b=fresh", await StateAsync());
        await RunAsync("rename /s/ /p/ --prefix -y --overwrite");
        Assert.Equal("a=1 b=stale", await StateAsync());
    }

    /// <summary>The rename has copied all ten keys, and deleted the first eight, when it is interrupted.</summary>
    [Theory]
    [InlineData("put /p/a newer", "Wrote 2 of 2", "")]
    [InlineData("put /p/j newer", "somebody has changed \"/p/j\"", "/s/i /s/j")]
    [InlineData("del /s/j", "somebody has deleted \"/s/j\" meanwhile, and its copy \"/p/j\" remains", "/s/i")]
    [InlineData("del /s/i", "Sources that are gone already, and whose copies stay: 9.", "")]
    [InlineData("compaction 22", "revision 11 is compacted", "/s/i /s/j")]
    public async Task The_command_that_resumes_a_rename_keeps_the_protection_of_its_plan(string change, string message,
        string left)
    {
        await _cluster.DisposeAsync();
        _cluster = await EtcdTestCluster.StartAsync();
        _client = Connect();
        await PutAsync([.. "abcdefghij".Select(name => $"/s/{name}=1")]);
        string resume = CommandsIn(await RunAsync("rename /s/ /p/ --prefix --dry-run"))[0];
        await PutAsync([.. "abcdefghij".Select(name => $"/p/{name}=1")]);
        await RunAsync("del /s/a /s/i");
        await RunAsync(change);
        Assert.Contains(message, await RunAsync(resume, code: left.Length == 0 ? 0 : 1));
        Assert.Equal(left, string.Join(' ', (await _client.GetPrefixAsync("/s/")).Select(pair => pair.KeyText)));
    }

    /// <summary>The rename has copied three of five keys when it is interrupted, and /p/e is older than its plan.</summary>
    [Theory]
    [InlineData("del /s/b", "somebody has deleted \"/s/b\" meanwhile, and its copy \"/p/b\" remains\n")]
    [InlineData("del /s/b /s/d", "its copy \"/p/b\" remains. The same holds for 1 key after it")]
    [InlineData("del /s/a", "its copy \"/p/a\" remains")]
    [InlineData("del /s/d", "a key was deleted since the plan, or")]
    [InlineData("del /s/e", "a key was deleted since the plan, or")]
    public async Task A_rename_that_was_interrupted_while_copying_names_the_copy_of_a_deleted_source(string change,
        string message)
    {
        await PutAsync("/s/a=1", "/s/b=2", "/s/c=3", "/s/d=4", "/s/e=5", "/p/e=old");
        string resume = CommandsIn(await RunAsync("rename /s/ /p/ --prefix --overwrite --dry-run"))[0];
        await RunAllAsync("put /p/a 1", "put /p/b 2", "put /p/c 3", change);
        Assert.Contains(message, await RunAsync(resume, code: 1) + "\n");
        Assert.Equal("a=1 b=2 c=3 e=old", await StateAsync());
    }

    [Theory]
    [InlineData("copy /p /p-old --prefix -y", "/p/a /p0", "etcdctl copy --prefix /p/ /p-old/\n")]
    [InlineData("copy /p /p-old --prefix -y", "/p/a", "etcdctl copy --prefix /p/ /p-old/\n")]
    [InlineData("rename a.v1 a.v2 --prefix --separator=. -y", "a.v1.x a.v10.x", " a.v1. a.v2.\n")]
    [InlineData("rename a.v1. a.v2. --prefix -y", "a.v1.x a.v1.y/z", "Wrote 4 of 4")]
    [InlineData("rename /v1 /v2 --prefix -y", "/v1 /v1/a", "Wrote 4 of 4")]
    [InlineData("rename /v1 /v2 --prefix -y", "/v10/a /v11/a", "Wrote 4 of 4")]
    [InlineData("rename /v1 /v2 --prefix --separator= -y", "/v1/a /v10/a", "Wrote 4 of 4")]
    public async Task Prefixes_are_literal_unless_they_seem_to_lack_their_separator(string line, string keys, string message)
    {
        await PutAsync([.. keys.Split(' ').Select(key => $"{key}=1")]);
        Assert.Contains(message, await RunAsync(line, code: message.StartsWith('W') ? 0 : 1));
    }

    [Theory]
    [InlineData("import -", "--delete")]
    [InlineData("import -", "--leased-keys=permanent")]
    [InlineData("import - --leased-keys=1h", "--leased-keys=2h")]
    [InlineData("import - --delete --prefix=/p/a/", "--prefix=/p/")]
    [InlineData("copy /s/ /p/ --prefix", "--leased-keys=permanent")]
    public async Task A_digest_does_not_approve_other_options(string reviewed, string added)
    {
        const string File = """{"prefix":"/p/","keys":[{"key":"/p/a/b","value":"1"}]}""";
        await PutAsync("/p/unseen=1", "/s/a=1");
        string command = CommandsIn(await RunAsync($"{reviewed} --dry-run", File))[0];
        Assert.Contains("new plan without --plan-digest", await RunAsync($"{command} {added}", File, code: 1));
        Assert.Equal("unseen=1", await StateAsync());
    }

    /// <summary>The parts are those that release 0.10.0 prints, without the cluster's ID.</summary>
    [Theory]
    [InlineData("import -", 0xfd364af1a92205b6UL, "1a8568d50f8b676c")]
    [InlineData("copy /s/ /p/ --prefix", 0x26a4d5d44ceff5bdUL, "fa459f5c03a4c8f7")]
    [InlineData("rename /s/ /p/ --prefix", 0x25ef82c086dab204UL, "fa459f5c03a4c8f7")]
    public async Task The_digest_for_the_default_options_is_stable(string line, ulong request, string keys)
    {
        await PutAsync("/s/a=1");
        ulong cluster = (await new LivePrefixClient(_client, ByteString.Empty).ReadHeadAsync(default)).ClusterId;
        Assert.Contains($" --plan-digest={request ^ cluster:x16}-{keys} ", await RunAsync($"{line} --dry-run", FileOf("1")));
    }

    [Theory]
    [InlineData("copy", "/p/b", "")]
    [InlineData("rename", "/s/b", "b=2")]
    public async Task A_reviewed_copy_or_rename_writes_nothing_after_a_deletion(string verb, string key, string state)
    {
        await PutAsync("/s/a=1", "/s/b=2", "/p/b=2");
        string plan = await RunAsync($"{verb} /s/ /p/ --prefix --dry-run");
        await RunAllAsync($"del {key}", "compaction 5");
        Assert.Contains("nothing was written: a key was deleted", await RunAsync(CommandsIn(plan)[0], code: 1));
        Assert.Equal(state, await StateAsync());
    }

    [Theory]
    [InlineData("rename /p/a", 128, "takes the old name and the new one")]
    [InlineData("rename /p/a ", 128, "Neither name may be empty")]
    [InlineData("copy /p/ /q --prefix", 128, "Both must, or neither")]
    [InlineData("rename /p/ /q/ -y", 1, "no key is named \"/p/\"")]
    [InlineData("rename /p/ /p/old/ --prefix -y", 1, "would still begin with \"/p/\"")]
    [InlineData("rename /p/a /p/b", 1, "--yes is required")]
    [InlineData("rename /p/a /p/b -y --plan-revision=9", 1, "has no revision 9")]
    public async Task A_copy_or_rename_that_cannot_be_right_writes_nothing(string line, int code, string reason)
    {
        await PutAsync("/p/a=1");
        Assert.Contains(reason, await RunAsync(line, code: code));
        Assert.Equal("a=1", await StateAsync());
    }

    [Fact]
    public async Task A_value_above_the_request_limit_stops_an_import_before_its_first_write()
    {
        string large = new('x', 8000);
        Assert.Contains("nothing was written.\nThe key \"/p/b\", with a value of 16000 bytes",
            await RunAsync("import - -y", FileOf("1", large + large), code: 1));
        Assert.Equal("", await StateAsync());
        await RunAsync("import - -y", FileOf(large, large));
        Assert.Equal($"a={large} b={large}", await StateAsync());
    }

    [Fact]
    public async Task An_import_that_fails_midway_says_how_far_it_got_and_its_command_continues()
    {
        await RunAllAsync("user add root:secret", "user add ann:secret", "role add p", "user grant-role ann p",
            "role grant-permission p read /p/ --prefix", "role grant-permission p write /p/a /p/c", "auth enable");
        string file = FileOf("1", "2", "3", "4"), output = await RunAsync("import - -y --user=ann:secret", file, code: 1);
        Assert.Matches("(?s)Wrote 2 of 4 keys.*permission denied", output);
        Assert.DoesNotContain("secret", output);
        await RunAsync("role grant-permission p write /p/c /p/e --user=root:secret");
        Assert.Contains("Wrote 2 of 2 keys", await RunAsync($"{CommandsIn(output)[0]} --password=secret", file));
        Assert.Equal("1\n2\n3\n4\n", await RunAsync("get /p/ --prefix --print-value-only --user=ann:secret"));
    }

    private static string FileOf(params string[] values) => """{"prefix":"/p/","keys":["""
        + string.Join(',', values.Select((value, index) => $$"""{"key":"/p/{{(char)('a' + index)}}","value":"{{value}}"}"""))
        + "]}";

    private static string[] CommandsIn(string output) =>
        [.. output.Split("\n  ETCDCTL_ENDPOINTS=")[1..].Select(rest => rest.Split('\n')[0].Split(" etcdctl ")[1])];

    private EtcdClient Connect() => _cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) });

    /// <summary>The endpoint is in the environment, so a suggested command fails if it repeats that as a flag.</summary>
    private async Task<string> RunAsync(string line, string input = "", int code = 0)
    {
        (int actual, string output, string error) = await InProcessEtcdctl.RunAsync(
            [.. line.Split(' ').Select(word => word.Replace("~", _folder, StringComparison.Ordinal))], input, asHex: false,
            ("ETCDCTL_ENDPOINTS", _client.Options.Endpoints[0]), ("ETCDCTL_DIAL_TIMEOUT", "1m"),
            ("ETCDCTL_COMMAND_TIMEOUT", "1m"));
        Assert.True(actual == code, output + error);
        return code == 0 ? output : output + error;
    }

    private async Task RunAllAsync(params string[] lines)
    {
        foreach (string line in lines)
        {
            await RunAsync(line);
        }
    }

    private async Task PutAsync(params string[] pairs)
    {
        foreach (string[] pair in pairs.Select(pair => pair.Split('=')))
        {
            await _client.PutAsync(pair[0], pair[1]);
        }
    }

    private async Task<string> GrantAsync() => (await RunAsync("lease grant 3600")).Split(' ')[1];

    /// <summary>The keys under /p/. Those with a lease end with @.</summary>
    private async Task<string> StateAsync() => string.Join(' ', (await _client.GetPrefixAsync("/p/")).Select(pair =>
        $"{GoText.FromBytes(pair.Key.Span[3..])}={GoText.FromBytes(pair.Value.Span)}{(pair.Lease == 0 ? "" : "@")}"));
}
