using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.CommandLines;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>Follows the manual's page about a standby site, with a cluster secret, and sites that are 30 ms apart.</summary>
[Interop]
public sealed class StandbySiteTests : IAsyncLifetime
{
    private const string Page = "standby-site.md";
    private const string Secret = "/etc/quorate/cluster.secret";
    private const string Endpoints =
        "https://a1:2379,https://a2:2379,https://a3:2379,https://b1:2379,https://b2:2379,https://b3:2379";

    private readonly SortedSet<string> _keys = new(StringComparer.Ordinal);
    private TestBed _bed = null!;
    private BedHost _app = null!;
    private PackagedMember[] _a = [];
    private PackagedMember[] _b = [];
    private long _token;

    private static string Empty => ManualShell.Block("runbooks/lost-member.md", "Rejoin at the same address", "package");

    private static string[] GoEtcdctl =>
        [Comparison.GoEtcdctl, $"--endpoints={Endpoints}", "--cacert=app/ca.crt", "--cert=app/client.crt",
            "--key=app/client.key"];

    public async ValueTask InitializeAsync() => _bed = await TestBed.CreateAsync();

    public ValueTask DisposeAsync() => _bed?.DisposeAsync() ?? default;

    [Fact]
    public async Task The_standby_takes_over_and_hands_back_and_no_client_misses_a_change_silently()
    {
        await SetUpAsync();
        RunningProgram watch = _app.Start([.. GoEtcdctl, "watch", "--prefix", "--rev=1", "/keys/"]);
        RunningProgram cache = _app.Start(Programs.Built("tests/programs", "Quorate.Workload"), "cache",
            $"{Endpoints};authorityFile=app/ca.crt;certificateFile=app/client.crt;keyFile=app/client.key");
        await WriteAsync(_a[0], "replicated", cache);
        string lag = await _b[0].ShellAsync(ManualShell.Block(Page, "See how far the replicas lag", "package"));
        Assert.Equal((3, 6), (Regex.Count(lag, " replica "), Regex.Count(lag, @"\| +https://")));

        // The replicas get no further entry, but the clients see another write, and take a lock, before site A goes down.
        await Task.WhenAll(_b.Select(member => member.ShellAsync("etcdctl get /keys/replicated")));
        await Task.WhenAll(_b.Select(member => member.Process.KillAsync()));
        await WriteAsync(_a[0], "lost", cache);
        await watch.PrintedAsync("/keys/lost");
        await Task.WhenAll(_a.Select(member => member.Process.KillAsync()));
        _keys.Remove("/keys/lost");

        await FailOverAsync();
        await WriteAsync(_b[0], "standby", cache);
        await watch.PrintedAsync("required revision has been compacted");
        watch = _app.Start([.. GoEtcdctl, "watch", "--prefix", $"--rev={_token}", "/keys/"]);

        // A start waits only a second for site B. If a busy machine answers later, the member starts, and ends when it calls its
        // peers there. The members start one by one, because together they would have a quorum meanwhile.
        foreach (RunningProgram old in _a.Select(member => member.Launch()))
        {
            string reason = await old.ExitAsync() == 1 ? "there are two clusters" : "a peer was recovered by force";
            Assert.Contains(reason, old.Output, StringComparison.Ordinal);
            Assert.DoesNotContain("ready to serve client requests", old.Output, StringComparison.Ordinal);
        }

        await Task.WhenAll(_a.Select(member => member.ShellAsync(Empty)));
        await AwaitRolesAsync(voters: 6, replicas: 0);
        await WriteAsync(_b[0], "both", cache);
        await _a[0].ShellAsync(ManualShell.Block(Page, "Fail back", "package"));
        Assert.All(await Task.WhenAll(_b.Select(member => member.Process.ExitAsync())), code => Assert.Equal(0, code));
        await Task.WhenAll(_b.Select(member => member.ShellAsync(Empty)));
        await AwaitRolesAsync(voters: 3, replicas: 3);
        await WriteAsync(_a[0], "home", cache);
        await watch.PrintedAsync("/keys/both");
        await watch.PrintedAsync("/keys/home");
    }

    private async Task SetUpAsync()
    {
        string page = await File.ReadAllTextAsync(OperatorFilesTests.InRepository($"docs/operations/{Page}"));
        string[] settings = [.. Regex.Matches(page, "(?s)```yaml\n(.*?)```").Select(block => block.Groups[1].Value)];
        _app = await _bed.AddHostAsync("app", 4);
        await _app.ShellAsync($"{Programs.Etcdctl} cluster secret new cluster.secret");
        await _app.ShellAsync($"{Programs.Etcdctl} --cluster-secret=cluster.secret cluster issue root --pem --out=app");
        _a = await InstallAsync("a", 10, TimeSpan.Zero, settings[0]);
        _b = await InstallAsync("b", 20, TimeSpan.FromMilliseconds(15), settings[0] + settings[1]);
        await Task.WhenAll(_a.Concat(_b).Select(member => member.StartAsync()));
        await _a[0].ShellAsync("etcdctl cluster init");
        await AwaitRolesAsync(voters: 3, replicas: 3);
    }

    private async Task<PackagedMember[]> InstallAsync(string site, int network, TimeSpan delay, string settings)
    {
        var members = new PackagedMember[3];
        for (int number = 1; number <= members.Length; number++)
        {
            BedHost host = await _bed.AddHostAsync($"{site}{number}", network + number, isServer: true, delay);
            PackagedMember member = members[number - 1] = await PackagedMember.InstallAsync(host, host.Name, join: null);
            await member.ShellAsync($"cp {_app.Folder}/cluster.secret {Secret}");
            await member.ConfigureAsync($"cluster-secret: {Secret}\n{settings}");
            member.Environment = $"export ETCDCTL_CLUSTER_SECRET={Secret}\n";
        }

        return members;
    }

    private async Task FailOverAsync()
    {
        const string Runbook = "runbooks/lost-quorum.md";
        string find = ManualShell.Block(Runbook, "2. Choose a survivor", "package");
        Assert.All(await Task.WhenAll(_b.Select(member => member.ShellAsync(find))),
            report => Assert.Matches(@"^.*log up to entry \d+ of term \d+", report));
        await _b[0].ShellAsync(ManualShell.Block(Runbook, "3. Make it a cluster of one", "package"));
        await Task.WhenAll(_b[1..].Select(member => member.ShellAsync(Empty)));
        await AwaitRolesAsync(voters: 1, replicas: 2, _b[0]);
        await _b[0].ShellAsync(ManualShell.Block(Page, "3. Add the other two", "package"));
        await AwaitRolesAsync(voters: 3, replicas: 0, _b[0]);
    }

    /// <summary>Takes a lock, whose token must exceed all earlier ones, and writes a key. The cache must have all keys.</summary>
    private async Task WriteAsync(PackagedMember at, string name, RunningProgram cache)
    {
        long token = long.Parse(
            await at.ShellAsync($"etcdctl --command-timeout=1m lock /lock -- sh -c 'echo $ETCD_LOCK_REV'"));
        Assert.InRange(token, _token + 1, long.MaxValue);
        _token = token;
        await at.ShellAsync($"etcdctl --command-timeout=1m put /keys/{name} value");
        _keys.Add($"/keys/{name}");
        await cache.PrintedAsync($"cached [{string.Join(' ', _keys)}]");
    }

    private async Task AwaitRolesAsync(int voters, int replicas, PackagedMember? at = null)
    {
        string status = "";
        await Eventually.HoldsAsync(async () =>
            {
                status = await (at ?? _a[0]).ShellAsync("etcdctl member status 2>&1 || true");
                return Regex.Count(status, " (leader|follower|voter) .* running ") == voters
                    && Regex.Count(status, " replica .* running ") == replicas;
            },
            () => $"{status}{_bed.Logs}", seconds: 180);
    }
}
