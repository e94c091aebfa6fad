using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// Uses the client library against Quorate or Go etcd while members are killed and restarted in turn. A watch must deliver
/// every event once, the cache must match the store, no lease may expire, and a lock must have one holder at a time.
/// </summary>
public sealed class ClientFailoverTests
{
    private const int Rounds = 3;
    private const int Workers = 2;

    [Theory]
    [InlineData("")]
    [GoReleases]
    public async Task The_watches_caches_leases_and_locks_of_a_client_survive_member_crashes(string release)
    {
        string program = release.Length == 0 ? Programs.Etcd : GoEtcd.Of(release).Etcd;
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
        List<WatchEvent> received = [];
        Task watching = WatchAsync(client, start + 1, received);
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

        // The watch must have delivered exactly the events in the store's history, in order.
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

        Assert.Equal(history, received.Select(change => (change.Pair.KeyText, change.Pair.ModRevision)));
        Assert.Equal((await client.GetPrefixAsync("w/")).Select(pair => (pair.KeyText, pair.ModRevision)),
            (await cache.LatestAsync()).Pairs.Select(pair => (pair.KeyText, pair.ModRevision)));
        Assert.False(session.Lost.IsCancellationRequested);
        Assert.NotNull(await client.GetAsync("leased"));
        Assert.True(sections > 0);
        Assert.Equal($"{sections}", (await client.GetAsync("sections"))!.ValueText);
    }

    private static async Task WatchAsync(EtcdClient client, long start, List<WatchEvent> received)
    {
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("w/"), new WatchOptions { StartRevision = start }))
        {
            received.AddRange(batch.Events);
            if (received.Any(change => change.Pair.KeyText == "w/end"))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Repeatedly increments a counter under a lock. Two simultaneous lock holders would lose an increment. Each increment is
    /// conditional on holding the lock, so a delayed duplicate of a retried write cannot apply after the release.
    /// </summary>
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
