using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using Quorate.EndToEnd.Tests.Processes;
using Xunit.Sdk;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// Runs all kinds of <see cref="BedClient"/> during a scenario, and judges what happened to them. Failed or slow calls are not
/// faults, because their number varies by chance.
/// </summary>
internal sealed class Workload(BedCluster cluster, BedClient[] clients)
{
    private readonly Dictionary<BedClient, StoredKey> _locks = [];
    private readonly ConcurrentDictionary<string, Fault> _faults = [];

    private BedHost AnyMember => cluster.Members.Keys.First();

    /// <summary>Starts the clients on a host of their own, and waits until all work and hold their locks.</summary>
    public static async Task<Workload> StartAsync(TestBed bed, BedCluster cluster)
    {
        BedClient[] clients = await BedClient.StartAllAsync(await bed.AddHostAsync("app", 4), cluster);
        var workload = new Workload(cluster, clients);
        await workload.RecoveredAsync();
        foreach (BedClient client in clients)
        {
            await Eventually.HoldsAsync(
                async () => await workload.LockOfAsync(client) is { } key && workload._locks.TryAdd(client, key),
                () => $"{client.Name} got no lock: {BedHost.Tail(client.Holder)}");
        }

        return workload;
    }

    /// <summary>Waits until each writer has made a new write, and its watcher has seen it. Call it after each step.</summary>
    public Task RecoveredAsync() => Task.WhenAll(clients.Where(client => client.Writer is not null).Select(async client =>
    {
        // The next acknowledgement may be of a write that was already in flight.
        int wanted = client.Acknowledged.Length + 2;
        await ExpectAsync(client, "stopped writing", client.Writer!, () => Task.FromResult(client.Acknowledged.Length >= wanted));
        string? last = client.Acknowledged.LastOrDefault();
        await ExpectAsync(client, "stopped watching", client.Watcher!, () => Task.FromResult(client.Events.Contains(last)));
    }));

    /// <summary>Checks the writes on every member, the events and the locks. Returns all faults of the scenario.</summary>
    public async Task<IReadOnlyList<Fault>> JudgeAsync()
    {
        string[] acknowledged = [.. clients.SelectMany(client => client.Acknowledged)];
        StoredKey[] stored = [];
        foreach (BedHost member in cluster.Members.Keys)
        {
            stored = await ReadAsync(member, "/keys/");
            string lost = string.Join(' ', acknowledged.Except(stored.Select(key => key.Name)));
            Assert.True(lost.Length == 0, $"{member.Name} lacks acknowledged writes: {lost}");
        }

        await RecoveredAsync();
        foreach (BedClient client in clients.Where(client => client.Watcher is not null))
        {
            // A key has several versions if a client retried its put.
            string[] events = [.. client.Events.Take(stored.Sum(key => key.Version))];
            if (!events.CountBy(name => name).SequenceEqual(stored.Select(key => KeyValuePair.Create(key.Name, key.Version))))
            {
                string missing = string.Join(' ', stored.Select(key => key.Name).Except(events).Take(10));
                Report(client, "did not see each event once and in order", $"missing: {missing}");
            }
        }

        await Task.WhenAll(clients.Select(JudgeLockAsync));
        return [.. _faults.Values.OrderBy(fault => fault.What)];
    }

    private async Task JudgeLockAsync(BedClient client)
    {
        // A scenario can be shorter than the lease, so wait until the lease is renewed or has ended.
        long previous = long.MaxValue;
        await ExpectAsync(client, "lost its lock", client.Holder, async () =>
        {
            await Task.Delay(500); // Each poll starts a process.
            using var lease = JsonDocument.Parse(
                await cluster.AskAsync(AnyMember, "lease", "timetolive", $"{_locks[client].Lease:x}", "--write-out=json"));
            long left = lease.RootElement.GetProperty("ttl").GetInt64();
            bool isDecided = left < 0 || left > previous;
            previous = left;
            return isDecided;
        });
        if (client.Holder.Output.Split(client.LossMessage, 2) is [string before, _])
        {
            Report(client, "gave up its lock", before[Math.Max(0, before.Length - 8000)..]);
        }

        if ((await LockOfAsync(client))?.Created != _locks[client].Created)
        {
            Report(client, "lost its lock", BedHost.Tail(client.Holder));
        }
    }

    /// <summary>Reports a fault if the program exits or the condition never holds. A known fault is not awaited again.</summary>
    private async Task ExpectAsync(BedClient client, string fault, RunningProgram program, Func<Task<bool>> condition)
    {
        try
        {
            await Eventually.HoldsAsync(
                async () => _faults.ContainsKey($"{client.Name} {fault}") || program.HasExited || await condition(), () => "");
            Assert.False(program.HasExited, "the program has exited:");
        }
        catch (XunitException error)
        {
            Report(client, fault, $"{error.Message}\n{BedHost.Tail(program)}");
        }
    }

    private void Report(BedClient client, string fault, string evidence)
    {
        string what = $"{client.Name} {fault}";
        _faults.TryAdd(what, new Fault(what, client.IsOurs, evidence));
    }

    private async Task<StoredKey?> LockOfAsync(BedClient client) =>
        (await ReadAsync(AnyMember, client.LockPrefix)).FirstOrDefault();

    /// <summary>Returns the keys with a prefix, oldest first.</summary>
    private async Task<StoredKey[]> ReadAsync(BedHost member, string prefix)
    {
        using var response = JsonDocument.Parse(await cluster.AskAsync(member, "get", "--prefix", prefix, "--write-out=json"));
        if (!response.RootElement.TryGetProperty("kvs", out JsonElement pairs))
        {
            return [];
        }

        return [.. pairs.EnumerateArray().Select(pair => new StoredKey(
            Encoding.UTF8.GetString(pair.GetProperty("key").GetBytesFromBase64()),
            pair.GetProperty("create_revision").GetInt64(),
            pair.GetProperty("version").GetInt32(),
            pair.TryGetProperty("lease", out JsonElement lease) ? lease.GetInt64() : 0)).OrderBy(key => key.Created)];
    }

    private sealed record StoredKey(string Name, long Created, int Version, long Lease);
}
