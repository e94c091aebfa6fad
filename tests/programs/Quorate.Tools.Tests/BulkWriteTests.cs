using Quorate.Client;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>
/// Runs the same hazards through each command with a plan. All of them bring the same keys to /p/: an undo from the history of
/// that prefix, and the others from /s/.
/// </summary>
[Collection("console")]
public sealed class BulkWriteTests : IAsyncLifetime
{
    private const long Lease = 7;

    private static readonly Dictionary<string, Func<BulkWriteTests, Task>> s_hazards = new()
    {
        ["leases"] = test => test.LeasesAsync(),
        ["siblings"] = test => test.SiblingsAsync(),
        ["a conflict"] = test => test.ConflictAsync(),
        ["a repeat"] = test => test.RepeatAsync(),
        ["going back"] = test => test.GoingBackAsync(isInterrupted: false),
        ["going back after an interruption"] = test => test.GoingBackAsync(isInterrupted: true),
        ["a full quota"] = test => test.FullQuotaAsync(),
        ["a denied key"] = test => test.DeniedKeyAsync(),
        ["a large key"] = test => test.LargeKeyAsync(),
    };

    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;
    private string _verb = "";
    private string _file = "";

    public static MatrixTheoryData<string, string> Cases => new(s_hazards.Keys, ["import", "undo", "copy", "rename"]);

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options =>
        {
            options.Flags["max-txn-ops"] = "2";
            options.Flags["max-request-bytes"] = "110000";
            options.Flags["quota-backend-bytes"] = "1500000";
            options.Flags["bcrypt-cost"] = "4";
        });
        _client = _cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) });
        await _client.GrantLeaseAsync(TimeSpan.FromHours(1), Lease);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [MemberData(nameof(Cases))]
    public Task Every_bulk_write_meets_a_hazard_without_harm(string hazard, string verb)
    {
        _verb = verb;
        return s_hazards[hazard](this);
    }

    private async Task LeasesAsync()
    {
        string command = await PrepareAsync("/", "a=1", "lock/7=@", "web=new");
        await _client.PutAsync("/p/web", "registered", Lease);
        if (_verb == "rename")
        {
            Assert.Contains("in spite of a lease", await RunAsync($"{command} -y", code: 1));
            await _client.DeleteAsync("/s/web");
        }

        await RunAsync($"{command} -y");
        Assert.EndsWith("web=registered", await StateAsync("/p/"));
        await _client.RevokeLeaseAsync(Lease);
        Assert.Equal("a=1", await StateAsync("/p/"));
    }

    /// <summary>A command with two names would invent /p0/, and one with a single prefix says that it reaches it.</summary>
    private async Task SiblingsAsync()
    {
        string command = await PrepareAsync("", "/a=1", "0/a=2");
        if (_verb is "import" or "undo")
        {
            Assert.Contains("longer names beside that folder, such as \"/p0/a\"", await RunAsync($"{command} --dry-run"));
            return;
        }

        string refusal = await RunAsync($"{command} -y", code: 1);
        Assert.Equal("", await StateAsync("/p"));
        await RunAsync($"{CommandIn(refusal)} -y");
        Assert.Equal(("/a=1", "a=2"), (await StateAsync("/p"), await StateAsync("/s0/")));
    }

    private async Task ConflictAsync()
    {
        string plan = await RunAsync($"{await PrepareAsync("/", "a=1", "b=2", "c=3")} --dry-run");
        await _client.PutAsync("/p/b", "theirs");

        // An undo restores what it can, and shows the key as skipped.
        await RunAsync(CommandIn(plan), code: _verb == "undo" ? 0 : 1);
        Assert.Equal(_verb == "undo" ? "a=1 b=theirs c=3" : "b=theirs", await StateAsync("/p/"));
    }

    private async Task RepeatAsync()
    {
        string output = await RunAsync($"{await PrepareAsync("/", "a=1", "b=2", "c=3")} -y");
        long revision = await _client.PutAsync("/other", "");
        await RunAsync(CommandIn(output), code: _verb == "rename" ? 1 : 0);
        Assert.Equal(("a=1 b=2 c=3", revision + 1), (await StateAsync("/p/"), await _client.PutAsync("/other", "")));

        await RunAsync($"{CommandsIn(output).Last()} -y");
        Assert.Equal(("", _verb == "undo" ? "" : "a=1 b=2 c=3"), (await StateAsync("/p/"), await StateAsync("/s/")));
    }

    /// <summary>Others write, lock and delete under both prefixes, before and after the plan's writes.</summary>
    private async Task GoingBackAsync(bool isInterrupted)
    {
        string command = await PrepareAsync("/", "a=1", "b=2", "c=3", "d=4", "e=5", "f=6");
        string plan = await RunAsync($"{command} --dry-run");
        await RunAllAsync("put /p/early theirs", "put /p/doomed theirs", $"put /p/lock/{Lease} held --lease={Lease}",
            "user add root:p", "user add ann:p", "role add r", "user grant-role ann r", "role grant-permission r read / --prefix",
            "role grant-permission r write /s/ --prefix", $"role grant-permission r write /p/a /p/{(isInterrupted ? 'e' : 'g')}",
            "auth enable");
        string output = await RunAsync($"{CommandIn(plan)} --user=ann:p", code: isInterrupted ? 1 : 0);
        await RunAllAsync("auth disable --user=root:p", "put /p/b theirs", "del /p/c", "del /p/doomed", "put /p/late theirs",
            $"put /p/job/{Lease} held --lease={Lease}", "put /s/late theirs");

        string back = CommandsIn(output).Last().Replace(" --user=ann", "");
        Assert.Matches("(?s)skip    \"/p/b\"  it was changed later.*--yes is required", await RunAsync(back, code: 1));
        await RunAsync($"{back} -y");
        Assert.Equal("b=theirs early=theirs job/7=held late=theirs lock/7=held", await StateAsync("/p/"));

        // Somebody has deleted c under its new name, so going back from a rename that has removed the old name leaves it deleted.
        string sources = _verb switch
        {
            "undo" => "",
            "rename" when !isInterrupted => "a=1 b=2 d=4 e=5 f=6 ",
            _ => "a=1 b=2 c=3 d=4 e=5 f=6 ",
        };
        Assert.Equal($"{sources}late=theirs", await StateAsync("/s/"));
        int skipped = _verb == "rename" && !isInterrupted ? 2 : 1;
        Assert.Contains($"0 to create, 0 to update, 0 to delete, {skipped} to skip", await RunAsync($"{back} -y"));
    }

    /// <summary>These keys would fit one transaction with the usual limits, which would raise the alarm all the same.</summary>
    private async Task FullQuotaAsync()
    {
        string value = new('v', 100_000);
        string command = await PrepareAsync("/", [.. Enumerable.Range(0, 9).Select(number => $"{number}={value}")]);

        // The size of a database counts only what is committed, and a snapshot waits for a commit.
        await _client.SaveSnapshotAsync(Stream.Null);
        Assert.Matches("(?s)nothing was written.*its quota is 1500000", await RunAsync($"{command} -y", code: 1));
        Assert.Equal(("", ""), (await StateAsync("/p/"), await RunAsync("alarm list")));
    }

    private async Task DeniedKeyAsync()
    {
        string command = await PrepareAsync("/", "a=1", "b=2", "c=3", "d=4");
        foreach (string line in (string[])["user add root:p", "user add ann:p", "role add r", "user grant-role ann r",
            "role grant-permission r read / --prefix", "role grant-permission r readwrite /s/ --prefix",
            "role grant-permission r write /p/a /p/d", "auth enable"])
        {
            await RunAsync(line);
        }

        string output = await RunAsync($"{command} -y --user=ann:p", code: 1);
        Assert.Matches("(?s)Wrote [23] of .*permission denied", output);
        Assert.Equal(_verb == "undo" ? "" : "1\n2\n3\n4\n", await ValuesAsync("/s/"));
        await RunAsync("role grant-permission r write /p/d --user=root:p");
        await RunAsync($"{CommandIn(output)} --password=p");
        Assert.Equal("1\n2\n3\n4\n", await ValuesAsync("/p/"));

        Task<string> ValuesAsync(string prefix) => RunAsync($"get {prefix} --prefix --print-value-only --user=ann:p");
    }

    /// <summary>A put of this key fits a request, but not a transaction that also names it in a condition.</summary>
    private async Task LargeKeyAsync()
    {
        string command = await PrepareAsync("/", "a=1", "b=2", $"{new string('k', 60_000)}=3");
        Assert.Contains("too large for a transaction", await RunAsync($"{command} -y", code: 1));
        Assert.Equal(_verb == "undo" ? "a=1 b=2" : "", await StateAsync("/p/"));
    }

    /// <summary>Stores the keys where the command takes them from, and returns that command.</summary>
    /// <param name="slash">What follows /s and /p in the prefixes.</param>
    /// <param name="pairs">As "key=value". The value @ stands for an empty one with a lease.</param>
    private async Task<string> PrepareAsync(string slash, params string[] pairs)
    {
        string from = $"/s{slash}", to = $"/p{slash}";
        long revision = 0;
        foreach (string[] pair in pairs.Select(pair => pair.Split('=')))
        {
            revision = await _client.PutAsync((_verb == "undo" ? to : from) + pair[0], pair[1].TrimEnd('@'),
                pair[1] == "@" ? Lease : 0);
        }

        await _client.DeleteAsync(KeyRange.Prefix(to));
        _file = await RunAsync($"export {from}");
        return _verb switch
        {
            "import" => $"import - --dest-prefix={to}",
            "undo" => $"undo {to} --revision={revision}",
            _ => $"{_verb} {from} {to} --prefix",
        };
    }

    private static string CommandIn(string output) => CommandsIn(output).First();

    private static IEnumerable<string> CommandsIn(string output) =>
        output.Split("\n  ETCDCTL_ENDPOINTS=")[1..].Select(rest => rest.Split('\n')[0].Split(" etcdctl ")[1]);

    private async Task<string> RunAsync(string line, int code = 0)
    {
        (int actual, string output, string error) = await InProcessEtcdctl.RunAsync(line.Split(' '), _file, asHex: false,
            ("ETCDCTL_ENDPOINTS", _client.Options.Endpoints[0]));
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

    private async Task<string> StateAsync(string prefix) => string.Join(' ',
        (await _client.GetPrefixAsync(prefix)).Select(pair => $"{pair.KeyText[prefix.Length..]}={pair.ValueText}"));
}
