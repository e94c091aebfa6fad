using System.Diagnostics;
using Google.Protobuf;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Runs writers, readers, watchers and lock sessions against three members. Meanwhile the members are killed, paused, caught up
/// by snapshots, compacted and defragmented. After each round of faults, the test reads the keys at every revision. The result
/// must agree with every watch event and every response. The test runs one round, or as many as fit into the time in the
/// environment variable QUORATE_STRESS_SECONDS. A round's number is its random seed.
/// </summary>
[Long]
public sealed class ClusterStressTests(ITestOutputHelper output)
{
    private const int Stop = 19;
    private const int Continue = 18;

    private long _calls;
    private long _events;
    private long _locks;
    private long _snapshots;

    [Fact]
    public async Task Clients_get_only_responses_and_watch_events_that_match_the_MVCC_history_despite_member_failures()
    {
        _ = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_STRESS_SECONDS"), out int seconds);
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            Ballast.Flags);
        var clock = Stopwatch.StartNew();
        int round = 0;
        try
        {
            do
            {
                await RunRoundAsync(cluster, ++round);
            }
            while (clock.Elapsed.TotalSeconds < seconds);
        }
        catch
        {
            cluster.Members.ForEach(member => output.WriteLine($"round {round}, {member.Name}:\n{member.Program!.Output}"));
            throw;
        }

        await Task.WhenAll(cluster.Members.Select(KillAsync));
        output.WriteLine($"{round} rounds in {clock.Elapsed.TotalSeconds:f0} s: {_calls} calls, {_events} events, "
            + $"{_locks} locks, {_snapshots} snapshots installed");
        Assert.NotEqual(0, _snapshots);
    }

    private async Task RunRoundAsync(TestCluster cluster, int round)
    {
        string prefix = $"round/{round}/";
        using var connection = new Connection(cluster.Members[round % 3]);
        long first = await MarkAsync(connection);
        await using RecordedWatch one = new(() => cluster.Members, first, 0), two = new(() => cluster.Members, first, 1);
        await using var clients = new RecordedClients(() => cluster.Members, clients: 3, prefix);
        using var ended = new CancellationTokenSource();
        Task sessions = Task.WhenAll(CountUnderLockAsync(cluster, prefix, ended.Token),
            CountUnderLockAsync(cluster, prefix, ended.Token));
        try
        {
            await DisturbAsync(cluster, clients, first, new Random(round));
        }
        finally
        {
            await ended.CancelAsync();
        }

        await clients.DisposeAsync();
        await sessions;
        long last = await MarkAsync(connection);
        List<StoredChange> history = await ReadByRevisionAsync(connection, prefix, first, last);
        await using var late = new RecordedWatch(() => cluster.Members, first, round + 1);
        foreach (RecordedWatch watch in (RecordedWatch[])[one, two, late])
        {
            await watch.UntilAsync(last);
            StoredChange[] events = [.. watch.Changes.Where(change => change.Revision <= last)];
            Assert.Equal(last - first + 1, events.DistinctBy(change => change.Revision).Count());
            Assert.Equal(history, events.Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal)));
            _events += events.Length;
        }

        // Each lock holder increments the key "count". If two sessions held the lock at once, a number would appear twice.
        string?[] counted = [.. history.Where(change => change.Key == prefix + "count").Select(change => change.Value)];
        Assert.Equal(Enumerable.Range(1, counted.Length).Select(number => $"{number}"), counted);
        _locks += counted.Length;
        _calls += clients.AssertExplainedBy(history);
        await cluster.AssertEqualHashesAsync();
    }

    private async Task DisturbAsync(TestCluster cluster, RecordedClients clients, long compactable, Random random)
    {
        Func<ClusterMember, Task>[] faults =
        [
            async member =>
            {
                await KillAsync(member);
                await Ballast.WriteAsync(cluster.Members.First(other => other != member), megabytes: random.Next(1, 30));
                member.Restart();
            },
            async member =>
            {
                member.Program!.Signal(Stop);
                await clients.MoreAsync(random.Next(50, 1500));
                member.Program.Signal(Continue);
            },
            async member =>
            {
                ClusterMember[] killed = random.Next(3) == 0 ? [.. cluster.Members] : [await cluster.LeaderAsync()];
                await Task.WhenAll(killed.Select(KillAsync));
                Array.ForEach(killed, each => each.Restart());
            },
            member => Ctl.To(member).TryAsync("compact", $"{compactable}"),
            member => Ctl.To(member).RunAsync("defrag", "--command-timeout=50s"),
        ];
        random.Shuffle(faults);
        foreach (Func<ClusterMember, Task> fault in faults)
        {
            await fault(cluster.Members[random.Next(3)]);
            await cluster.HealthyAsync();
            await clients.MoreAsync(random.Next(100));
        }
    }

    private async Task KillAsync(ClusterMember member)
    {
        Assert.False(member.Program!.HasExited, $"{member.Name} has ended by itself");
        await member.KillAsync();
        Assert.DoesNotContain("the member cannot continue", member.Program.Output, StringComparison.Ordinal);
        Interlocked.Add(ref _snapshots, member.Program.Output.AsSpan().Count("\"applied snapshot\""));
    }

    private static async Task CountUnderLockAsync(TestCluster cluster, string prefix, CancellationToken ended)
    {
        await using var client = new EtcdClient(Ctl.EndpointsOf(cluster.Members));
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (await pace.WaitForNextTickAsync(CancellationToken.None) && !ended.IsCancellationRequested)
        {
            try
            {
                await using EtcdLock held = await client.LockAsync("lock", TimeSpan.FromSeconds(3), ended);
                int count = int.Parse((await client.GetAsync(prefix + "count"))?.ValueText ?? "0");
                await client.CommitAsync(
                    new EtcdTransaction().If(held.IsHeld).Then(Client.Operation.Put(prefix + "count", $"{count + 1}")));
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                // An injected fault made a call fail, or the round is over.
            }
        }
    }

    private static async Task<long> MarkAsync(Connection connection) => (await RetriedCall.AnswerAsync(deadline =>
        connection.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("mark") }, deadline: deadline))).Header.Revision;

    /// <summary>
    /// Reconstructs the history without a watch: reads the keys at each revision and compares consecutive revisions.
    /// </summary>
    private static async Task<List<StoredChange>> ReadByRevisionAsync(Connection connection, string prefix, long first, long last)
    {
        List<StoredChange> changes = [];
        string[] before = [];
        var request = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8(prefix),
            RangeEnd = ByteString.CopyFromUtf8(prefix[..^1] + "0"),
            Serializable = true,
        };
        for (request.Revision = first; request.Revision <= last; request.Revision++)
        {
            RangeResponse state = await connection.Kv.RangeAsync(request, deadline: Connection.Within(30));
            string[] keys = [.. state.Kvs.Select(pair => pair.Key.ToStringUtf8())];
            changes.AddRange(before.Except(keys).Select(key => new StoredChange(request.Revision, key, null)));
            changes.AddRange(state.Kvs.Where(pair => pair.ModRevision == request.Revision)
                .Select(pair => new StoredChange(pair.ModRevision, pair.Key.ToStringUtf8(), pair.Value.ToStringUtf8())));
            before = keys;
        }

        return changes;
    }
}
