using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests.Plans;

/// <summary>Runs the commands that plans print for going back. The member allows two operations in a transaction.</summary>
[Collection("console")]
public sealed class GoingBackTests : IAsyncLifetime
{
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;
    private string _file = "";

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options => options.Flags["max-txn-ops"] = "2");
        _client = _cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) });
        await _client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);
        await _client.GrantLeaseAsync(TimeSpan.FromHours(1), 8);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task The_way_back_from_the_rename_of_a_key_leaves_longer_names_alone()
    {
        await RunAllAsync("put db 1 --lease=7", "put db-password old", "put new taken");
        string output = await RunAsync("rename db new --overwrite -y");
        await RunAllAsync("put db-password fresh", "put dbuser ann", "put newer 2");

        await RunAsync($"{CommandsIn(output)[^1]} -y");
        Assert.Equal("db=1@ db-password=fresh dbuser=ann new=taken newer=2", await StateAsync());
    }

    /// <summary>The steps that a rename of s/a to s/d had written when it was interrupted precede what others did.</summary>
    [Theory]
    [InlineData("put p/a 1|put p/b 2|del s/a", "p/a=1 s/b=2 s/c=3 s/d=4")]
    [InlineData("put p/a 1|del s/c", "s/a=1 s/b=2 s/d=4")]
    [InlineData("put p/a 1|put p/b 2|put p/c 3|put p/d 4|del s/a|del s/c", "p/c=3 s/a=1 s/b=2 s/d=4")]
    [InlineData("put p/a 1|put p/b 2|put p/c 3|put p/d 4|del s/a s/c|put s/a default", "p/a=1 s/a=default s/b=2 s/c=3 s/d=4")]
    [InlineData("put p/a 1|put p/b 2|put p/c 3|put p/d 4|del s/a s/e|del p/d", "s/a=1 s/b=2 s/c=3")]
    [InlineData("put p/a 1|put p/b 2|del s/ --prefix", "p/a=1 p/b=2")]
    [InlineData("put p/a 1|put p/b 2|put p/c 3|put p/d 4|del s/a s/c|del p/d", "s/a=1 s/b=2 s/c=3 s/d=4")]
    public async Task A_rename_goes_back_without_reviving_a_deleted_source_or_removing_a_last_copy(string history, string state)
    {
        await RunAllAsync(["put s/a 1", "put s/b 2", "put s/c 3", "put s/d 4", .. history.Split('|')]);
        await RunAsync("rename s/ p/ --prefix --start-revision=5 --reverse -y");
        Assert.Equal(state, await StateAsync());
    }

    /// <summary>The rename only has to delete s/b, because p/b is its copy already.</summary>
    [Theory]
    [InlineData("a", "p/b=2 s/b=2 s/c=3")]
    [InlineData("b", "s/a=1@ s/c=3")]
    public async Task A_key_that_was_deleted_under_its_new_name_is_named_and_stays_deleted(string name, string state)
    {
        await RunAllAsync("put s/a 1 --lease=7", "put s/b 2", "put s/c 3", "put p/b 2");
        string output = await RunAsync("rename s/ p/ --prefix -y");
        await RunAsync($"del p/{name}");

        Assert.Contains($"skip    \"s/{name}\"  it was deleted under its new name, \"p/{name}\"",
            await RunAsync($"{CommandsIn(output)[^1]} -y"));
        Assert.Equal(state, await StateAsync());
    }

    [Fact]
    public async Task A_key_that_is_deleted_under_its_new_name_while_the_way_back_is_reviewed_stays_deleted()
    {
        await RunAllAsync("put s/a 1", "put s/b 2", "rename s/ p/ --prefix -y");
        await GoBackFromRenameAsync(meanwhile: () => _client.DeleteAsync("p/a"));
        Assert.Equal("s/b=2", await StateAsync());
    }

    [Fact]
    public async Task An_undo_says_that_it_leaves_a_renamed_key_with_a_lease_under_both_names()
    {
        await RunAllAsync("put p/old 1 --lease=7", "put p/other 2 --lease=8", "rename p/old p/new -y", "del p/other");
        Assert.Contains("1 key will be created beside", await RunAsync("undo p/ --revision=3 --dry-run"));
        Assert.DoesNotContain("beside", await RunAsync("undo p/ --revision=3 --leased-keys=overwrite --dry-run"));
    }

    [Theory]
    [InlineData("del s/a")]
    [InlineData("put s/a theirs")]
    public async Task A_copy_stays_if_its_old_name_changes_while_the_way_back_is_reviewed(string change)
    {
        await RunAllAsync("put s/a 1", "put s/b 2", "put p/a 1", "put p/b 2");
        await GoBackFromRenameAsync(
            meanwhile: () => change.StartsWith('d') ? _client.DeleteAsync("s/a") : _client.PutAsync("s/a", "theirs"));
        Assert.Equal(["p/a"], (await _client.GetPrefixAsync("p/")).Select(pair => pair.KeyText));
    }

    /// <summary>The plan deletes in the order of creation, and has stopped after p/c. Somebody else deletes p/a.</summary>
    [Theory]
    [InlineData("import - --delete")]
    [InlineData("undo p/ --revision=2 --until-revision=5")]
    public async Task A_deletion_that_an_interrupted_plan_had_not_reached_is_not_reverted(string command)
    {
        _file = """{"prefix":"p/","keys":[{"key":"p/z","value":"0"}]}""";
        await RunAllAsync("put p/z 0", "put p/c 1", "put p/b 2", "put p/a 3", "del p/c", "del p/a");

        Assert.Contains("skip    \"p/a\"", await RunAsync($"{command} --start-revision=5 --reverse -y"));
        Assert.Equal("p/b=2 p/c=1 p/z=0", await StateAsync());
    }

    /// <summary>The plan has stopped after p/a. Somebody else gives p/c the planned value.</summary>
    [Theory]
    [InlineData("import -")]
    [InlineData("undo p/ --revision=4 --until-revision=5")]
    public async Task A_key_that_an_interrupted_plan_had_not_reached_stays_even_with_the_planned_value(string command)
    {
        _file = """{"prefix":"p/","keys":[{"key":"p/a","value":"1"},{"key":"p/b","value":"2"},{"key":"p/c","value":"3"}]}""";
        await RunAllAsync("put p/a 1", "put p/b 2", "put p/c 3", "del p/ --prefix", "put p/a 1", "put p/c 3");

        Assert.Contains("skip    \"p/c\"", await RunAsync($"{command} --start-revision=5 --reverse -y"));
        Assert.Equal("p/c=3", await StateAsync());
    }

    [Fact]
    public async Task What_somebody_has_repaired_before_an_undo_stays_repaired()
    {
        await RunAllAsync("put p/a 1", "put p/b 2", "del p/ --prefix");
        string plan = await RunAsync("undo p/ --revision=3 --dry-run");
        await RunAsync("put p/a 1");

        await RunAsync($"{CommandsIn(await RunAsync(CommandsIn(plan)[0]))[^1]} -y");
        Assert.Equal("p/a=1", await StateAsync());
    }

    [Fact]
    public async Task The_way_back_from_a_resumed_plan_covers_all_its_runs()
    {
        await RunAllAsync("put s/a 1", "put s/b 2");
        string first = await RunAsync("copy s/ p/ --prefix -y");
        await RunAsync("del p/b");

        string second = await RunAsync(CommandsIn(first)[0]);
        await RunAsync($"{CommandsIn(second)[^1]} -y");
        Assert.Equal("s/a=1 s/b=2", await StateAsync());
    }

    /// <summary>Somebody deletes p/b between two runs of a copy, and the second run creates it anew.</summary>
    [Fact]
    public async Task A_value_that_somebody_has_deleted_between_two_runs_does_not_return()
    {
        await RunAllAsync("put s/a 1", "put s/b 2", "put p/b old", "put p/a 1", "del p/b", "put p/b 2");

        Assert.Contains("skip    \"p/b\"", await RunAsync("copy s/ p/ --prefix --start-revision=4 --reverse -y"));
        Assert.Equal("p/b=2 s/a=1 s/b=2", await StateAsync());
    }

    [Fact]
    public async Task Keys_with_the_lease_of_the_plan_go_back_but_not_those_that_their_owners_have_written_again()
    {
        await RunAllAsync("put p/a up --lease=7", "put p/b up --lease=7", "put p/c up --lease=7", "put p/d up --lease=8",
            "put p/e up --lease=8", "del p/ --prefix", "lease revoke 7");
        string output = await RunAsync("undo p/ --revision=6 --ended-leases=10m -y");
        await RunAllAsync("put p/b up --lease=8", "del p/c", "put p/c up --lease=8", "put p/e up --lease=8");

        await RunAsync($"{CommandsIn(output)[^1]} -y");
        Assert.Equal("p/b=up@ p/c=up@ p/e=up@", await StateAsync());
    }

    [Fact]
    public async Task The_key_of_a_lock_is_neither_deleted_nor_brought_back()
    {
        await RunAllAsync("put p/l/7 x --lease=7", "del p/l/7", "put p/l/8 x --lease=8", "put p/service up --lease=8");
        string output = await RunAsync("undo p/ --revision=2 --leased-keys=overwrite -y");

        await RunAsync($"{CommandsIn(output)[^1]} -y");
        Assert.Equal("p/l/7=x@ p/service=up@", await StateAsync());
    }

    [Fact]
    public async Task Going_back_writes_nothing_without_its_start_its_file_or_its_history()
    {
        const string File = """{"keys":[{"key":"p/a","value":"1"}]}""";
        _file = File;
        string back = $"{CommandsIn(await RunAsync("import - -y"))[^1]} -y";
        Assert.Contains("needs --start-revision", await RunAsync("import - --reverse -y", code: 128));
        Assert.Contains("has no revision 9", await RunAsync("import - --reverse --start-revision=9 -y", code: 128));
        _file = File.Replace('1', '2');
        Assert.Contains("needs the file that was imported", await RunAsync(back, code: 1));
        _file = File;
        await RunAsync("compaction 2");
        Assert.Contains("is compacted, and nothing was written", await RunAsync(back, code: 1));
        Assert.Equal("p/a=1", await StateAsync());
    }

    private static string[] CommandsIn(string output) =>
        [.. output.Split("\n  ETCDCTL_ENDPOINTS=")[1..].Select(rest => rest.Split('\n')[0].Split(" etcdctl ")[1])];

    /// <summary>Expects that the change, which precedes the user's "yes", makes the command skip a key.</summary>
    private async Task GoBackFromRenameAsync(Func<Task> meanwhile)
    {
        using var keyboard = new Keyboard(meanwhile);
        var context = new PrefixCommandContext("etcdctl", MoveCommand.RenameFlags(CtlFlags.Define()), ["s/", "p/"],
            new(TextWriter.Null, TextWriter.Null, keyboard), () => Task.FromResult(Patient.Client([.. _cluster.Endpoints])));
        context.Flags.Parse(["--prefix", "--start-revision=3", "--reverse"], out _);
        await Assert.ThrowsAsync<CommandException>(() => MoveCommand.RenameAsync(context));
    }

    private async Task<string> RunAsync(string line, int code = 0)
    {
        (int actual, string output, string error) = await InProcessEtcdctl.RunAsync(line.Split(' '), _file, asHex: false,
            ("ETCDCTL_ENDPOINTS", _client.Options.Endpoints[0]));
        Assert.True(actual == code, output + error);
        return output + error;
    }

    private async Task RunAllAsync(params string[] lines)
    {
        foreach (string line in lines)
        {
            await RunAsync(line);
        }
    }

    /// <summary>All keys. Those with a lease end with @.</summary>
    private async Task<string> StateAsync() => string.Join(' ', (await _client.GetPrefixAsync("")).Select(pair =>
        $"{pair.KeyText}={pair.ValueText}{(pair.Lease == 0 ? "" : "@")}"));
}
