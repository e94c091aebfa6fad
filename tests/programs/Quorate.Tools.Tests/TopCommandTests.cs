using System.Text.Json.Nodes;
using Google.Protobuf;
using Quorate.Protocol.Observing;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class TopCommandTests : IAsyncDisposable
{
    private static readonly string[] s_views =
        ["--by=caller", "--by=user", "--by=prefix", "--by=key", "--by=holder", "--by=call"];

    private readonly FakeCallCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Rates_are_summed_with_the_time_that_each_member_covers()
    {
        await _cluster.AddAsync(Response(60, Caller("ann", 600), Caller("bob", 900)));
        await _cluster.AddAsync(Response(10, Caller("ann", 200), Caller("bob", 190, host: "10.0.0.2")));
        Assert.Equal("""
            Last 1m0s: 64 calls/s, 0 writes/s, 0 B/s in, 0 B/s out, 0 watchers
            The load below is per second.

            USER  HOST      CALLS  WRITES  FAILED  BYTES  TIME  MOSTLY
            ann   10.0.0.1  30     0       0       0 B    0ms   Range /ann/
            bob   10.0.0.2  19     0       0       0 B    0ms   Range /bob/
            bob   10.0.0.1  15     0       0       0 B    0ms   Range /bob/

            The window is shorter after a start, or with very many prefixes: m2 10s.

            """, await _cluster.RunAsync("top"));
        Assert.Equal(["bob", "ann"], await NamesAsync("--by=user --limit=0"));
        Assert.Equal(["m2", "m1"], await NamesAsync("--by=member"));
        Assert.Equal(["ann"], await NamesAsync("--limit=1"));

        JsonNode json = JsonNode.Parse(await _cluster.RunAsync("top --by=user --limit=1 --window=9500ms -w json"))!;
        JsonNode row = Assert.Single(json["rows"]!.AsArray())!;
        Assert.Equal(new CallLoadRequest { Seconds = 10 }, _cluster.LastRequest);
        Assert.Equal(("bob", 1090, 34), ((string)row["user"]!, (int)row["calls"]!, (int)row["calls_per_second"]!));
        Assert.Equal(1890, (int)json["total"]!["calls"]!);
        Assert.Equal(["Showing 1 of 2 rows; raise --limit to see more."], json["notes"]!.AsArray().GetValues<string>());
    }

    [Fact]
    public async Task Each_order_puts_its_own_heaviest_caller_first()
    {
        Dictionary<string, Load> loads = new()
        {
            ["calls"] = new() { Calls = 100 },
            ["writes"] = new() { Calls = 5, Writes = 5 },
            ["bytes"] = new() { RequestBytes = 50, ResponseBytes = 50 },
            ["time"] = new() { DurationUs = 100 },
            ["watchers"] = new() { Watchers = 1 },
            ["share"] = new() { Calls = 80, ResponseBytes = 80, DurationUs = 80 },
        };
        CallLoadResponse response =
            Response(60, [.. loads.Select(each => new CallerLoad { User = each.Key, Load = each.Value })]);
        response.Total = new Load { Calls = 185, RequestBytes = 50, ResponseBytes = 130, DurationUs = 180 };
        await _cluster.AddAsync(response);
        foreach (string sort in loads.Keys)
        {
            Assert.Equal([sort], await NamesAsync($"--sort={sort} --limit=1"));
        }
    }

    /// <summary>Most of the load is on keys directly in /hot/, which also has a quiet subfolder.</summary>
    [Theory]
    [InlineData(0, "/ /hot/ /app/ /app/a/x/ /app/b/ /flat/ /hot/cold/")]
    [InlineData(1, "/hot/ /app/ /flat/")]
    [InlineData(2, "/hot/ /app/a/ /app/b/ /flat/ /hot/cold/")]
    public async Task No_depth_hides_a_busy_prefix(int depth, string expected)
    {
        (string Name, int Calls)[] prefixes = [("", 100), ("/", 100), ("/flat/", 5), ("/hot/", 65), ("/hot/cold/", 1),
            ("/app/", 30), ("/app/a/", 20), ("/app/a/x/", 20), ("/app/b/", 10)];
        CallLoadResponse response = Response(60, Caller("ann", 100));
        response.Prefixes.AddRange(prefixes.Select(each => Prefix(each.Name, each.Calls)));
        await _cluster.AddAsync(response, response);
        Assert.Equal(expected.Split(' '), await NamesAsync($"--by=prefix --depth={depth}"));
    }

    [Theory]
    [InlineData("prefix", true)]
    [InlineData("key", true)]
    [InlineData("caller", false)]
    public async Task A_view_that_counts_operations_instead_of_calls_says_so(string by, bool expected)
    {
        await _cluster.AddAsync(Everything("ann", "10.0.0.1"));
        Assert.Equal(expected, (await _cluster.RunAsync($"top --by={by}")).Contains("count each operation of a transaction"));
    }

    [Fact]
    public async Task The_notes_name_a_Go_member_and_a_dead_one()
    {
        await _cluster.AddGoMemberAsync();
        (int code, _, string error) = await _cluster.TryAsync("top");
        Assert.Equal(1, code);
        Assert.Contains("do not record calls", error);

        await _cluster.AddAsync(Response(60, Caller("ann", 60)));
        await _cluster.AddDeadMemberAsync();
        Assert.Matches("\nann .*\n\nCalls served by m1 are missing: members of Go etcd.*\nCalls served by m3 are missing: .+\n$",
            (await _cluster.RunAsync("top")).Replace("\n  ", " "));
    }

    [Fact]
    public async Task Behind_a_shared_URL_each_member_counts_once_and_a_Go_member_hides_no_other()
    {
        await _cluster.AddAsync(null, Response(60, Caller("ann", 60)), Response(60, Caller("ann", 120)));
        Assert.Matches("\nann +10.0.0.1 +3 .*\n\nCalls served by m1 are missing: members of Go etcd.*\n$",
            (await _cluster.RunAsync("top")).Replace("\n  ", " "));
    }

    [Fact]
    public async Task An_ordinary_user_learns_what_needs_the_root_role()
    {
        await _cluster.AddAsync(new CallLoadResponse(Response(60)) { IsOwnOnly = true });
        Assert.Contains("Only your own calls", await _cluster.RunAsync("top"));
        Assert.Equal((1, "", "Error: permission denied: --by=prefix needs the role root or quorate-observer\n"),
            await _cluster.TryAsync("top --by=prefix"));
    }

    [Fact]
    public async Task Holders_and_keys_are_summed_and_the_first_view_names_what_stands_out()
    {
        await _cluster.AddAsync(Everything("ann", "10.0.0.1"), Everything("ann", "10.0.0.1"));
        Assert.Contains("""
            Hottest key: ann (90% of calls)
            Most failed compare-and-swaps: ann at 10.0.0.1 (2/s)
            Most connections: ann at 10.0.0.1 (800)
            Most lagging watchers: ann at 10.0.0.1 (2)
            Oldest running call: Range from ann at 10.0.0.1:9 (16s)
            """, await _cluster.RunAsync("top"));
        Assert.Contains("""
            USER  HOST      CONNS  CALLS  STREAMS  LEASES  WATCHERS  LAGGING
            ann   10.0.0.1  800    0      0        6       0         2

            4 of 10 leases have no known holder.
            """, await _cluster.RunAsync("top --by=holder"));
        Assert.Contains("\"connections\":800,", await _cluster.RunAsync("top --by=holder -w json"));
        Assert.Contains("{\"age_ms\":16000,\"member\":\"m1\"", await _cluster.RunAsync("top --by=call -w json"));
    }

    [Theory]
    [InlineData("kube-apiserver-etcd-client", "192.168.100.200")]
    [InlineData("system:serviceaccount:kube-system:generic-garbage-collector", "2001:db8:1111:2222:3333:4444:5555:6666")]
    public async Task Every_view_fits_80_columns_without_cutting_a_name(string user, string host)
    {
        await _cluster.AddAsync(Everything(user, host), Everything("ann", "10.0.0.1"), null);
        foreach (string view in s_views)
        {
            string output = await _cluster.RunAsync($"top {view}");
            Assert.DoesNotMatch(".{81}", output);
            Assert.Contains(user, output.Split("\n\n")[1]);
        }
    }

    [Fact]
    public async Task Names_and_prefixes_are_escaped_in_text_and_exact_in_JSON()
    {
        const string Name = "\e[2J\n\u202e";
        await _cluster.AddAsync(Everything(Name, "10.0.0.1"));
        foreach (string flags in s_views.Append("-w table"))
        {
            string output = await _cluster.RunAsync($"top {flags}");
            Assert.Contains(@"""\x1b[2J\n\u202e", output);
            Assert.DoesNotMatch("[^\n -~]", output);
        }

        Assert.Equal(Name, (string)JsonNode.Parse(await _cluster.RunAsync("top -w json"))!["rows"]![0]!["user"]!);
        Assert.Contains("\"prefix\":\"G1sySgrigK4v\"", await _cluster.RunAsync("top --by=prefix -w json"));
    }

    [Theory]
    [InlineData("/app/", "top takes no arguments")]
    [InlineData("--by=host", "--by must be")]
    [InlineData("--sort=size", "--sort must be")]
    [InlineData("--window=0s", "--window must be")]
    [InlineData("--window=61m", "--window must be")]
    [InlineData("--by=prefix --depth=7", "--depth must be")]
    [InlineData("--by=holder --sort=bytes", "takes neither")]
    [InlineData("--depth=1", "--depth needs --by=prefix")]
    [InlineData("--limit=-1", "invalid argument \"-1\"")]
    [InlineData("-w fields", "--write-out must be simple, table or json")]
    public async Task Bad_arguments_are_refused(string words, string message)
    {
        await _cluster.AddAsync(Response(60));
        (int code, _, string error) = await _cluster.TryAsync($"top {words}");
        Assert.NotEqual(0, code);
        Assert.Contains(message, error);
        Assert.Null(_cluster.LastRequest);
    }

    private static CallLoadResponse Response(int seconds, params CallerLoad[] callers) => new()
    {
        DurationMs = seconds * 1000,
        Total = new Load { Calls = callers.Sum(caller => caller.Load.Calls) },
        Callers = { callers },
        Held = new HeldResources(),
    };

    /// <summary>Has a name in each place that can have one.</summary>
    private static CallLoadResponse Everything(string name, string host)
    {
        var key = ByteString.CopyFromUtf8(name);
        CallLoadResponse response = Response(60, Caller(name, 1000, host));
        response.Total.Conflicts = response.Callers[0].Load.Conflicts = 60;
        response.Prefixes.Add(Prefix($"{name}/", 1));
        response.Keys.Add(new KeyLoad { Key = key, Load = new Load { Calls = 900 } });
        response.Held = new HeldResources
        {
            Holders = { new Holder { User = name, Host = host, Connections = 400, Leases = 3, LaggingWatchers = 1 } },
            Calls = { new RunningCall { User = name, Address = $"{host}:9", Method = "Range", Key = key, AgeMs = 16_000 } },
            Leases = 10,
            AttributedLeases = 3,
        };
        return response;
    }

    private static CallerLoad Caller(string user, int calls, string host = "10.0.0.1")
    {
        var load = new Load { Calls = calls };
        var minor = new MethodLoad { Method = "Status", Load = new Load() };
        var major = new MethodLoad { Method = "Range", Prefix = ByteString.CopyFromUtf8($"/{user}/"), Load = load };
        return new CallerLoad { User = user, Host = host, Load = load, Methods = { minor, major } };
    }

    private static PrefixLoad Prefix(string prefix, int calls) =>
        new() { Prefix = ByteString.CopyFromUtf8(prefix), Load = new Load { Calls = calls } };

    /// <summary>Returns the first column of the table.</summary>
    private async Task<IEnumerable<string>> NamesAsync(string flags) => (await _cluster.RunAsync($"top {flags}"))
        .Split("\n\n")[1].TrimEnd().Split('\n').Skip(1).Select(row => row.Split("  ")[0]);
}
