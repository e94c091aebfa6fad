using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// The client library over a cluster whose members are killed and started again one after the other, ours and Go's: each watch
/// tells every change once, the cache ends equal, no lease is lost, and a lock has one holder at a time.
/// </summary>
public sealed class ClientFailoverTests
{
    private const int Rounds = 3;
    private const int Workers = 2;

    [Theory]
    [InlineData("")]
    [InlineData("3.4")]
    [InlineData("3.5")]
    public async Task Watches_caches_leases_and_locks_outlive_each_member(string version)
    {
        string program = version.Length == 0 ? Programs.Etcd : Programs.Go(version, "etcd");
        await using TestCluster cluster = await TestCluster.StartAsync([program, program, program],
            "--heartbeat-interval=50", "--election-timeout=500");
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [.. cluster.Members.Select(member => member.Host.ClientUrl)],
            CallTimeout = TimeSpan.FromSeconds(60),
            WaitsForMember = true,
        });
        using var ending = new CancellationTokenSource();
        long start = await client.PutAsync("w/start", "");
        List<WatchEvent> told = [];
        Task watching = WatchAsync(client, start + 1, told);
        await using EtcdCache cache = await client.OpenCacheAsync(KeyRange.Prefix("w/"));
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromSeconds(15));
        await client.PutAsync("leased", "x", session.LeaseId);
        Task<int>[] workers = [.. Enumerable.Range(0, Workers).Select(number => WorkAsync(client, number, ending.Token))];
        for (int round = 0; round < Rounds; round++)
        {
            ClusterMember victim = round == 0 ? await cluster.LeaderAsync() : cluster.Members[round % cluster.Members.Count];
            await victim.KillAsync();
            long during = await PutAsync(client, $"w/during/{round}");
            Assert.True((await cache.AtLeastAsync(during)).Revision >= during);
            victim.Restart();
            await cluster.HealthyAsync();
        }

        await ending.CancelAsync();
        int sections = (await Task.WhenAll(workers)).Sum();
        await PutAsync(client, "w/end");
        await watching.WaitAsync(TimeSpan.FromSeconds(60));

        // What the history has is what the watch has told, in its order.
        List<(string, long)> history = [];
        var whole = new WatchOptions { StartRevision = start + 1 };
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("w/"), whole))
        {
            history.AddRange(batch.Events.Select(change => (change.Pair.KeyText, change.Pair.ModRevision)));
            if (history[^1].Item1 == "w/end")
            {
                break;
            }
        }

        Assert.Equal(history, told.Select(change => (change.Pair.KeyText, change.Pair.ModRevision)));
        Assert.Equal((await client.GetPrefixAsync("w/")).Select(pair => (pair.KeyText, pair.ModRevision)),
            (await cache.LatestAsync()).Pairs.Select(pair => (pair.KeyText, pair.ModRevision)));
        Assert.False(session.Lost.IsCancellationRequested);
        Assert.NotNull(await client.GetAsync("leased"));
        Assert.True(sections > 0);
        Assert.Equal($"{sections}", (await client.GetAsync("sections"))!.ValueText);
    }

    private static async Task WatchAsync(EtcdClient client, long start, List<WatchEvent> told)
    {
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("w/"), new WatchOptions { StartRevision = start }))
        {
            told.AddRange(batch.Events);
            if (told.Any(change => change.Pair.KeyText == "w/end"))
            {
                return;
            }
        }
    }

    /// <summary>Counts under a lock: two holders at once would lose a step. A write whose answer was lost is made again, and one
    /// that comes late is held off by the condition.</summary>
    private static async Task<int> WorkAsync(EtcdClient client, int number, CancellationToken ending)
    {
        int sections = 0;
        await using EtcdSession session = await client.OpenSessionAsync(TimeSpan.FromSeconds(15), CancellationToken.None);
        while (!ending.IsCancellationRequested)
        {
            await using EtcdLock held = await session.LockAsync("lock", CancellationToken.None);
            int before = int.Parse((await client.GetAsync("sections", CancellationToken.None))?.ValueText ?? "0");
            Assert.True((await Acknowledged.UntilAsync(() => client.CommitAsync(
                new EtcdTransaction().If(held.IsHeld).Then(Operation.Put("sections", $"{before + 1}"))))).Succeeded);
            await PutAsync(client, $"w/worker/{number}");
            sections++;
        }

        return sections;
    }

    private static Task<long> PutAsync(EtcdClient client, string key) => Acknowledged.UntilAsync(() => client.PutAsync(key, ""));
}
