using System.Collections.Concurrent;
using Google.Protobuf;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Upgrades a cluster and its backup from the programs in the folder QUORATE_PREVIOUS, and rolls both back. .ci/upgrade sets that
/// variable. Without it both sides are this build, which tests rolling restarts.
/// </summary>
public sealed class UpgradeTests : IDisposable
{
    private const string Password = "secret";
    private const string AsRoot = $"--user=root:{Password}";
    private const string Prefix = "app/";
    private const int WritesPerStep = 30;

    /// <summary>The exit code of <c>member status</c> for a cluster that only has warnings.</summary>
    private const int Warning = 6;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-upgrade-");

    /// <summary>The revision of each acknowledged put, by its key. Its value equals its key.</summary>
    private readonly ConcurrentDictionary<string, long> _acknowledged = new();

    /// <summary>The number of puts that each member has acknowledged.</summary>
    private readonly ConcurrentDictionary<ClusterMember, int> _counts = new();

    private static string Current => Path.GetDirectoryName(Programs.Etcd)!;

    private static string Previous => Environment.GetEnvironmentVariable("QUORATE_PREVIOUS") ?? Current;

    /// <summary>Only another release can have another limit for the data, so only then is the memory filled.</summary>
    public static TheoryData<bool> Fillings => Previous == Current ? [false] : [false, true];

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Fillings))]
    public async Task A_rolling_upgrade_and_a_rollback_keep_every_acknowledged_write_in_the_cluster_and_in_its_backup(
        bool isNearlyFull)
    {
        await using TestCluster cluster = await TestCluster.StartAsync(Host.Loopbacks(3),
            [.. Enumerable.Repeat(Path.Combine(Previous, "etcd"), 3)], member =>
            {
                // With few entries kept, a member that was down also needs a snapshot from the other version.
                member.ExtraArguments.AddRange(["--bcrypt-cost=4", "--snapshot-count=100", "--snapshot-catchup-entries=50"]);
                if (isNearlyFull)
                {
                    member.Variables["DOTNET_GCTotalPhysicalMemory"] = $"{256 << 20:x}";
                    member.Variables["DOTNET_GCHeapHardLimit"] = $"{192 << 20:x}";
                }
            });
        long first = isNearlyFull ? await FillAsync(cluster.Members[0]) : 1;
        await EnableAuthenticationAsync(cluster);
        await using var backup = new RunningBackup(_folder.FullName, $"--endpoints={Ctl.EndpointsOf(cluster.Members)}", AsRoot)
        {
            Executable = Path.Combine(Previous, "etcdutl"),
        };
        backup.Start("--dial-timeout=30s");
        await backup.HasAsync(first);

        using var stop = new CancellationTokenSource();
        Task writers = Task.WhenAll(cluster.Members.Select(member => WriteAsync(member, stop.Token)));
        try
        {
            // Each version leads the other one: the leader goes last in both directions.
            await SwitchAsync(cluster, backup, Current, isNearlyFull);
            await SwitchAsync(cluster, backup, Previous, isNearlyFull);
        }
        finally
        {
            await stop.CancelAsync();
            await writers;
        }

        foreach (ClusterMember member in cluster.Members)
        {
            await AssertStateAsync(member);
        }

        // A second history would mean that the backup has not recognized the cluster or its own files.
        await backup.HasAsync(_acknowledged.Values.Max());
        Assert.Equal(0, await backup.Program!.StopAsync());
        Assert.Equal(first, Assert.Single(await backup.ListAsync()).From);
        await AssertRestoresAsync(Previous);
        await AssertRestoresAsync(Current);
        Report($"All members and both restores have the {_acknowledged.Count} acknowledged writes.");
    }

    private static void Report(string text) => TestContext.Current.TestOutputHelper!.WriteLine(text);

    private static Ctl CtlFor(ClusterMember member) =>
        Ctl.To(member) with { Options = [AsRoot, "--dial-timeout=30s", "--command-timeout=30s"] };

    private static EtcdClient Connect(ClusterMember member, string user) => new(new EtcdClientOptions
    {
        Endpoints = [member.Host.ClientUrl],
        User = user,
        Password = Password,
        CallTimeout = TimeSpan.FromSeconds(30),
    });

    /// <summary>Adds keys that cannot be packed, until they take 92 % of the member's limit. Returns the revision.</summary>
    private static async Task<long> FillAsync(ClusterMember member)
    {
        using var calls = new Connection(member);
        var random = new Random(1);
        string url = member.Host.ClientUrl;
        double left = 0.08 * await Metric.ReadAsync(url, "quorate_memory_data_limit_bytes");
        long revision = 1;
        while (await Metric.ReadAsync(url, "quorate_memory_headroom_bytes") > left)
        {
            var txn = new Protocol.TxnRequest();
            txn.Success.Add(Enumerable.Range(0, 128).Select(_ =>
                new Protocol.RequestOp { RequestPut = new() { Key = ByteString.CopyFromUtf8(random.GetHexString(4000)) } }));
            revision = (await calls.Kv.TxnAsync(txn, deadline: Connection.Within(60))).Header.Revision;
        }

        return revision;
    }

    private static async Task EnableAuthenticationAsync(TestCluster cluster)
    {
        string[] commands =
        [
            $"user add root:{Password}", "user grant-role root root", $"user add app:{Password}", "role add app",
            $"role grant-permission app --prefix readwrite {Prefix}", "user grant-role app app", "auth enable",
        ];
        foreach (string command in commands)
        {
            await new Ctl(Path.Combine(Previous, "etcdctl"), cluster.Members[0].Host.ClientUrl).RunAsync(command.Split(' '));
        }
    }

    private static async Task<ClusterMember[]> LeaderLastAsync(TestCluster cluster)
    {
        await using EtcdClient root = Connect(cluster.Members[0], "root");
        string? leader = (await root.GetVerdictAsync()).Members.FirstOrDefault(member => member.IsLeader)?.Name;
        return [.. cluster.Members.OrderBy(member => member.Name == leader)];
    }

    /// <summary>Restarts one member after another with the programs of a folder, and then the backup.</summary>
    private async Task SwitchAsync(TestCluster cluster, RunningBackup backup, string programs, bool isNearlyFull)
    {
        await MoreWritesAsync(cluster.Members);
        foreach (ClusterMember member in await LeaderLastAsync(cluster))
        {
            Assert.Equal(RunningProgram.EndedByTerminate, await member.Program!.StopAsync());
            await MoreWritesAsync(cluster.Members.Except([member]));
            member.Executable = Path.Combine(programs, "etcd");
            member.Restart();
            await MoreWritesAsync(cluster.Members);
            await AssertStateAsync(member);
            Command status = new(-1, "", "");
            await Eventually.HoldsAsync(
                async () => (status = await CtlFor(member).TryAsync("member", "status")).ExitCode == (isNearlyFull ? Warning : 0),
                () => status.Output + status.Error);
            Report(status.Output);
        }

        await backup.HasAsync(_acknowledged.Values.Max());
        Assert.Equal(0, await backup.Program!.StopAsync());
        backup.Executable = Path.Combine(programs, "etcdutl");
        backup.Start("--dial-timeout=30s");
        await MoreWritesAsync(cluster.Members);
    }

    private async Task WriteAsync(ClusterMember member, CancellationToken stop)
    {
        await using EtcdClient client = Connect(member, "app");

        // The pace keeps the data small, however long a step takes.
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            string key = $"{Prefix}{member.Name}/{number}";
            try
            {
                _acknowledged[key] = await client.PutAsync(key, key, CancellationToken.None);
                _counts.AddOrUpdate(member, 1, (_, count) => count + 1);
            }
            catch (EtcdException error) when (error.IsTransient || error.MayHaveHappened)
            {
                // The member restarts. The put may have taken effect, so its key is not used again.
            }

            await pace.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    private Task MoreWritesAsync(IEnumerable<ClusterMember> members) => Task.WhenAll(members.Select(member =>
    {
        int target = _counts.GetValueOrDefault(member) + WritesPerStep;
        return Eventually.HoldsAsync(() => _counts.GetValueOrDefault(member) >= target,
            () => $"{member.Name} takes no writes with {member.Executable}:\n{member.Program!.Output}");
    }));

    /// <summary>Asserts that a member has each write that is acknowledged by now, and still enforces permissions.</summary>
    private async Task AssertStateAsync(ClusterMember member)
    {
        (string Key, string Value, long Revision)[] expected = [.. _acknowledged.Select(put => (put.Key, put.Key, put.Value))];
        await using EtcdClient client = Connect(member, "app");
        IReadOnlyList<EtcdPair> found = await client.GetPrefixAsync(Prefix);
        string[] lost = [.. expected.Except(found.Select(pair => (pair.KeyText, pair.ValueText, pair.ModRevision)))
            .Select(put => put.ToString())];
        Assert.True(lost.Length == 0, $"{member.Name} lost {lost.Length} of {expected.Length}: {string.Join(' ', lost.Take(5))}");

        EtcdException refusal = await Assert.ThrowsAnyAsync<EtcdException>(() => client.GetAsync("other"));
        Assert.Equal(EtcdErrorKind.PermissionDenied, refusal.Kind);
    }

    private async Task AssertRestoresAsync(string programs)
    {
        string etcdutl = Path.Combine(programs, "etcdutl");
        Assert.Contains("has the cluster's hash", await Command.OutputAsync(etcdutl, ["backup", "verify", _folder.FullName]),
            StringComparison.Ordinal);

        await using var member = new ClusterMember("restored", Host.Loopback(), Path.Combine(programs, "etcd"));
        await Command.OutputAsync(etcdutl,
        [
            "backup", "restore", _folder.FullName, "--data-dir", member.DataDirectory, "--name", member.Name,
            "--initial-cluster", member.PeerEntry, "--initial-advertise-peer-urls", member.Host.PeerUrl,
        ]);
        member.Start(member.PeerEntry);
        await CtlFor(member).UntilAsync(_ => true, "endpoint", "health");
        await AssertStateAsync(member);
    }
}
