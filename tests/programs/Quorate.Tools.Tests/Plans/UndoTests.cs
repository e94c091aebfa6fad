using System.Text;
using System.Text.Json;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Tools.Tests.Plans;

/// <summary>Tests "etcdutl undo" when it reads the history of a running cluster.</summary>
public sealed class UndoTests
{
    /// <summary>Undo also prints a command that reverts the undo.</summary>
    [Fact]
    public async Task Undo_reverts_the_keys_under_a_prefix_to_an_earlier_revision()
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        string output = await etcd.OutputAsync("undo", "/p/", "--revision=5", "--yes");
        Assert.StartsWith("""
            Plan to put the prefix "/p/" back to revision 5, by undoing the changes up to revision 9:
            create  "/p/a"  "1"
            update  "/p/b"  "bad" -> "2"
            delete  "/p/d"  "new"
            Keys: 1 to create, 1 to update, 1 to delete, 0 to skip.

            """, output);
        Assert.Equal("/p/a=1 /p/b=2 /p/c=3 /q=later", await etcd.StateAsync());
        Assert.Equal(4, (await etcd.Client.GetAsync("/p/c"))!.ModRevision);
        Assert.Contains("There is nothing to undo.", await etcd.OutputAsync("undo", "/p/", "--revision=5"));

        await etcd.OutputAsync([.. UndoCluster.CommandsIn(output)[^1], "--yes"]);
        Assert.Equal("/p/b=bad /p/c=3 /p/d=new /q=later", await etcd.StateAsync());
    }

    [Theory]
    [InlineData(null, "--revision=5", 1)]
    [InlineData("no", "--revision=5", 1)]
    [InlineData("", "--revision=5", 1)]
    [InlineData("yes", "--dry-run", 0)]
    public async Task Undo_writes_no_key_unless_the_operator_confirms(string? answer, string flag, int expectedCode)
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        etcd.Operator = answer is null ? null : () => Task.FromResult(answer);
        (int code, string output, _) = await etcd.RunAsync("undo", "/p/", "--revision=5", flag);
        Assert.Equal(expectedCode, code);
        Assert.Contains("create  \"/p/a\"", output);
        Assert.Equal("/p/b=bad /p/c=3 /p/d=new /q=later", await etcd.StateAsync());
    }

    [Theory]
    [InlineData("/p/a=theirs", "/p/a=theirs /p/b=2 /p/c=3")]
    [InlineData("/p/b=bad", "/p/a=1 /p/b=bad /p/c=3")]
    [InlineData("/p/d=theirs", "/p/a=1 /p/b=2 /p/c=3 /p/d=theirs")]
    public async Task Undo_does_not_overwrite_a_change_made_between_planning_and_confirmation(string change, string expected)
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        etcd.Operator = async () =>
        {
            await etcd.PutAsync(change, "/p/z=unseen");
            return "yes";
        };
        (int code, string output, _) = await etcd.RunAsync("undo", "/p/", "--revision=5");
        Assert.Equal(1, code);
        Assert.Contains($"skip    \"{change[..4]}\"  it was changed later\nWrote 2 of 3 keys.", output);
        Assert.Equal($"{expected} /p/z=unseen /q=later", await etcd.StateAsync());
    }

    [Fact]
    public async Task The_undo_command_suggested_by_a_dry_run_skips_keys_that_were_modified_after_the_dry_run()
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        string[] command = UndoCluster.CommandsIn(await etcd.OutputAsync("undo", "/p/", "--revision=5", "--dry-run")).Single();
        await etcd.PutAsync("/p/d=theirs", "/p/z=unseen");
        await etcd.Client.DeleteAsync(KeyRange.Between("/p/b", "/p/d"));
        Assert.Contains("Keys: 1 to create, 0 to update, 0 to delete, 2 to skip.", await etcd.OutputAsync(command));
        Assert.Equal("/p/a=1 /p/d=theirs /p/z=unseen /q=later", await etcd.StateAsync());
    }

    [Fact]
    public async Task Undo_reports_success_for_a_key_that_a_concurrent_undo_has_already_restored()
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        etcd.Operator = async () =>
        {
            await etcd.OutputAsync("undo", "/p/", "--revision=5", "--yes");
            return "yes";
        };
        string output = await etcd.OutputAsync("undo", "/p/", "--revision=5");
        Assert.Contains("Wrote 3 of 3 keys.", output);
        Assert.Equal(10, (await etcd.Client.RangeAsync("/q")).Revision);
    }

    [Theory]
    [InlineData("/registry/", "{}")]
    [InlineData("/custom/", "k8s\0")]
    public async Task Undo_writes_each_Kubernetes_object_in_its_own_revision_in_the_order_of_creation(string prefix, string value)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        long good = await etcd.PutAsync([.. "cabc".Select(name => $"{prefix}{name}={value}")]);
        await etcd.Client.DeleteAsync(KeyRange.Prefix(prefix));
        long bad = await etcd.PutAsync($"{prefix}new={value}");
        string plan = await etcd.OutputAsync("undo", prefix, $"--revision={good}", "--dry-run");
        await etcd.OutputAsync(UndoCluster.CommandsIn(plan).Single());
        Assert.Equal([bad + 2, bad + 3, bad + 1], (await etcd.Client.GetPrefixAsync("")).Select(pair => pair.ModRevision));
        Assert.Contains("stop kube-controller-manager", plan);
    }

    [Fact]
    public async Task An_undo_that_fails_midway_prints_a_command_that_completes_it()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        long good = await etcd.PutManyAsync(300);
        string expected = await etcd.StateAsync();
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        etcd.Operator = async () =>
        {
            await etcd.Client.SetLimitAsync(LimitKind.Keys, "/p/", 200);
            return "yes";
        };
        (int code, string output, string error) = await etcd.RunAsync("undo", "/p/", $"--revision={good}");
        Assert.Equal(1, code);
        Assert.Contains("Wrote 128 of 300 keys.", output);
        Assert.Contains("is limited to 200 keys", error);
        Assert.Contains("Do not compact", error);

        await etcd.Client.DeleteLimitAsync(LimitKind.Keys, "/p/");
        Assert.Contains("Wrote 172 of 172 keys.", await etcd.OutputAsync(UndoCluster.CommandsIn(output)[0]));
        Assert.Equal(expected, await etcd.StateAsync());
    }

    [Theory]
    [InlineData("max-txn-ops", "3")]
    [InlineData("max-request-bytes", "2000")]
    public async Task Undo_splits_its_writes_to_fit_the_transaction_limits_of_the_cluster(string flag, string limit)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync((flag, limit));
        long good = await etcd.PutManyAsync(40, new string('v', 500));
        string expected = await etcd.StateAsync();
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await etcd.OutputAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Equal(expected, await etcd.StateAsync());
    }

    [Fact]
    public async Task Undo_skips_a_key_that_is_too_large_for_a_transaction()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync(("max-request-bytes", "2000"));
        long good = await etcd.PutAsync($"/p/{new string('k', 1200)}=1", "/p/small=2");
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        (int code, string output, _) = await etcd.RunAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Equal(1, code);
        Assert.Contains("kkk\"  it is too large for a transaction", output);
        Assert.Equal("/p/small=2", await etcd.StateAsync());
    }

    /// <summary>The second test case compacts after undo has planned its writes. That undo must succeed.</summary>
    [Theory]
    [InlineData("create  \"/p/0000\"", 1, 0)]
    [InlineData("Keys: 40", 0, 40)]
    public async Task Undo_fails_if_its_target_revision_is_compacted_during_planning(
        string line, int expectedCode, int keys)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        long good = await etcd.PutManyAsync(40);
        await etcd.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        etcd.OnLine = text => text.StartsWith(line, StringComparison.Ordinal) ? etcd.Client.CompactAsync(good + 1)
            : Task.CompletedTask;
        (int code, _, string error) = await etcd.RunAsync("undo", "/p/", $"--revision={good}", "--yes");
        Assert.Equal((expectedCode, keys), (code, await etcd.Client.CountAsync(KeyRange.All)));
        Assert.Equal(code == 1, error.Contains("revision 41 is compacted, and nothing was written", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Undo_escapes_binary_keys_and_values_in_its_output()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        byte[] prefix = [0xff, 0x1b], key = [.. prefix, 0, (byte)'\n'], value = [.. "\u001b[2J\u202e\r"u8, 0xfe];
        await etcd.Client.PutAsync(key, value);
        await etcd.Client.DeleteAsync(KeyRange.Single(key));
        string output = await etcd.OutputAsync("undo", GoText.FromBytes(prefix), "--revision=2", "--yes");
        Assert.Contains("""create  "\xff\x1b\x00\n"  "\x1b[2J\u202e\r\xfe" """.TrimEnd(), output);
        Assert.EndsWith(" $'\\xff\\x1b'\n", output);
        Assert.All(output, letter => Assert.True(letter is '\n' or (>= ' ' and <= '~')));
        Assert.Equal(value, (await etcd.Client.GetAsync(key))!.Value.ToArray());
    }

    [Fact]
    public async Task A_dry_run_of_undo_prints_only_the_differing_part_of_long_binary_values()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        string same = new('x', 100);
        await etcd.Client.PutAsync("/p/a", (byte[])[0xff, .. Encoding.UTF8.GetBytes($"{same}good")]);
        await etcd.Client.PutAsync("/p/a", (byte[])[0xff, .. Encoding.UTF8.GetBytes($"{same}bad")]);
        Assert.Contains($"...\"{same[..20]}bad\" (104 B) -> ...\"{same[..20]}good\" (105 B)",
            await etcd.OutputAsync("undo", "/p/", "--revision=2", "--dry-run"));
    }

    /// <summary>The output of undo must not contain the password.</summary>
    [Fact]
    public async Task Undo_needs_read_and_write_permission_only_for_the_key_prefix_that_it_reverts()
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        foreach (string name in (string[])["root", "ann"])
        {
            await etcd.Client.AddUserAsync(name, "secret");
            await etcd.Client.AddRoleAsync(name);
            await etcd.Client.GrantRoleAsync(name, name);
        }

        await etcd.Client.GrantPermissionAsync("ann", KeyRange.Prefix("/p/"), mayRead: true, mayWrite: true);
        await etcd.Client.EnableAuthAsync();
        Assert.Contains("delete  \"/p/a\"", await etcd.OutputAsync("changes", "/p/", "--user=ann:secret"));
        string output = await etcd.OutputAsync("undo", "/p/", "--revision=5", "--yes", "--user=ann:secret");
        Assert.Contains("Wrote 3 of 3 keys.", output);
        Assert.Contains(" --user=ann ", output);
        Assert.DoesNotContain("secret", output);
        Assert.EndsWith("permission denied", (await etcd.RunAsync("undo", "/", "--revision=5", "-y", "--user=ann:secret")).Error);
    }

    [Fact]
    public async Task Undo_prints_its_plan_and_its_result_as_JSON_lines()
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        JsonElement[] lines = [.. (await etcd.OutputAsync("undo", "/p/", "--revision=5", "--yes", "-w", "json"))
            .TrimEnd().Split('\n').Select(line => JsonElement.Parse(line))];
        Assert.Equal(["step", "step", "step", "plan", "result"], lines.Select(line => line.GetProperty("type").GetString()));
        Assert.Equal("/p/b"u8, lines[1].GetProperty("key").GetBytesFromBase64());
        Assert.Equal("bad"u8, lines[1].GetProperty("now").GetProperty("value").GetBytesFromBase64());
        Assert.Equal("""
            {"type":"result","finished":true,"written":3,"skipped":0,"revisionBefore":9,"revisionAfter":10,"newLease":null}
            """, lines[^1].GetRawText());
    }

    [Fact]
    public async Task Undo_rejects_invalid_command_line_arguments()
    {
        await using UndoCluster etcd = await StartWithMistakeAsync();
        foreach ((string command, string expected) in ((string, string)[])
        [
            ("undo  --revision=5", "give either a prefix that is not empty, or --all-keys"),
            ("undo /p/ --all-keys --revision=5", "give either a prefix that is not empty, or --all-keys"),
            ("undo /p/ /q --revision=5", "give one prefix"),
            ("undo /p/", "with --revision or --time"),
            ("undo /p/ --revision=0", "at least 1"),
            ("undo /p/ --revision=5 --time=-1m", "not both"),
            ("undo /p/ --revision=99", "the cluster has no revision 99"),
            ("undo /p/ --revision=5 --until-revision=4", "is before revision 5"),
            ("undo /p/ --revision=5 --ended-leases=keep", "must be skip, permanent or"),
            ("undo /p/ --revision=5 --history=history-0001", "--history needs --from"),
            ("undo /p/ --time=2999-01-01T00:00Z", "is in the future"),
            ("undo /p/ --time=2001-01-01T00:00Z", "the members have no revision timestamps before"),
        ])
        {
            Assert.Contains(expected, (await etcd.RunAsync([.. command.Split(' '), "--yes"])).Error);
        }

        Assert.Equal("/p/b=bad /p/c=3 /p/d=new /q=later", await etcd.StateAsync());
    }

    /// <summary>Starts a cluster, writes good data up to revision 5, then makes unwanted changes for a test to undo.</summary>
    private static async Task<UndoCluster> StartWithMistakeAsync()
    {
        UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutAsync("/p/a=1", "/p/b=2", "/p/c=3", "/q=4");
        await etcd.Client.DeleteAsync("/p/a");
        await etcd.PutAsync("/p/b=bad", "/p/d=new", "/q=later");
        return etcd;
    }
}
