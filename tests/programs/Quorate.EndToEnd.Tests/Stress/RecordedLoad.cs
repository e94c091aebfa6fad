using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Stress.Routes;
using Quorate.Protocol;
using Quorate.Simulation.Histories;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>
/// The writers, readers, watchers and lock sessions that run through one fault. Afterwards the keys are read at every revision,
/// and the result must agree with every watch event and every response.
/// </summary>
internal sealed class RecordedLoad : IAsyncDisposable
{
    private readonly Deployment _deployment;
    private readonly string _prefix;
    private readonly Stopwatch _age;
    private readonly List<(string Place, RecordedWatch Watch)> _watches = [];
    private readonly CancellationTokenSource _ended = new();
    private readonly Task _sessions;
    private long _compacted;

    private RecordedLoad(Deployment deployment, long first, Stopwatch age, int seed)
    {
        (_deployment, First, _age, _prefix) = (deployment, first, age, $"load/{first}/");
        List<ClusterMember> members = deployment.Cluster.Members;
        _watches.Add(("any member", new RecordedWatch(() => members, first, (int)(first % 3)) { ResumesCancelled = true }));
        _watches.AddRange(deployment.Endpoints.Select(endpoint => (endpoint.Name, endpoint.Watch(first))));
        Clients = new RecordedClients(() => members, clients: 3, _prefix, pause: 20);
        _sessions = Task.WhenAll(Enumerable.Range(0, 2)
            .Select(_ => CountUnderLockAsync(deployment.SocketUrls, _prefix, _ended.Token)));
        Endpoint proxy = deployment.Endpoints[^1];
        Locks = new LockLoad(_prefix + "locks/",
        [
            .. members.Select(member => new GrpcRoute(member.Name, member.Host, member.Host.ClientUrl, password: null)),

            // A member without JSON streams stops sooner, which leaves its calls less time.
            .. deployment.Members[..2]
                .Select(each => new JsonRoute(each.Name, each.Service.Host, each.PlainUrl, Endpoint.Password)),
            new GrpcRoute(proxy.Name, proxy.Service.Host, proxy.PlainUrl, Endpoint.Password),
        ], seed);
    }

    /// <summary>The revision at which the load began.</summary>
    public long First { get; }

    public RecordedClients Clients { get; }

    public LockLoad Locks { get; }

    /// <summary>The highest revision that may be compacted. In a long load, automatic compaction may hit any.</summary>
    private long Compacted => _age.Elapsed > Deployment.Retention * 0.8 ? long.MaxValue : _compacted;

    private bool MayBeCompacted => Compacted > 0;

    /// <summary>Returns once all watches are established.</summary>
    public static async Task<RecordedLoad> StartAsync(Deployment deployment, int seed)
    {
        var age = Stopwatch.StartNew();
        var load = new RecordedLoad(deployment, await deployment.MarkAsync(), age, seed);
        try
        {
            await load.AwaitWatchesAsync(load.First);
            return load;
        }
        catch
        {
            await load.DisposeAsync();
            throw;
        }
    }

    /// <summary>Compacts the history so far, once the watch at this member has recorded it.</summary>
    public Task CompactAsync(Endpoint member) => _deployment.RequireAsync("compaction", member.Name, async deadline =>
    {
        _compacted = await member.PutAsync("mark", deadline);
        await Eventually.HoldsAsync(() => _watches.Find(each => each.Place == member.Name).Watch.HasReached(_compacted));
        await member.Calls.Kv.CompactAsync(new CompactionRequest { Revision = _compacted }, deadline: deadline);
    });

    /// <summary>Ends the load and checks it against the history of a member.</summary>
    public async Task CheckAsync(Endpoint witness, Totals totals)
    {
        await Task.WhenAll(StopClientsAsync(), Locks.FinishAsync());
        long last = await _deployment.MarkAsync();
        _watches.Add(($"{witness.Name}, started afterwards", witness.Watch(First)));
        List<StoredChange>? history = null;
        await _deployment.RequireAsync("history", witness.Name, async _ => history = await ReadHistoryAsync(witness, last));
        await AwaitWatchesAsync(last);
        StoredChange[]? others = null;
        foreach ((string place, RecordedWatch watch) in _watches.Where(each => each.Watch.HasReached(last)))
        {
            await watch.DisposeAsync();
            StoredChange[] events = [.. watch.Changes.Where(change => change.Revision <= last)];
            BrokenJobException.Check("all events", place, () =>
            {
                Assert.Equal(last - First + 1, events.DistinctBy(change => change.Revision).Count());
                AssertSame(others ??= events, events);
                Assert.Empty(Under(HeapFaults.DeletedPrefix, events).GroupBy(change => change.Key)
                    .Where(changes => changes.Last().Value is not null).Select(changes => changes.Key));

                // Once the revisions are compacted, the first watch stands in for them.
                AssertSame(history ??= Under(_prefix, events), Under(_prefix, events));
            });
            totals.Events += events.Length;
        }

        if (history is null)
        {
            totals.CompactedHistories++;
            return;
        }

        // Each lock holder increments the key "count". If two sessions held the lock at once, a number would appear twice.
        string?[] counted = [.. Under(_prefix + "count", history).Select(change => change.Value)];
        BrokenJobException.Check("locks", witness.Name,
            () => Assert.Equal(Enumerable.Range(1, counted.Length).Select(number => $"{number}"), counted));
        BrokenJobException.Check("linearizability", witness.Name,
            () => totals.Calls += Clients.AssertExplainedBy(history.FindAll(change => !Locks.History.Covers(change))));
        BrokenJobException.Check("locks, elections and leases", "all routes", () => Locks.AssertExplainedBy(history, Compacted));
        totals.Locks += counted.Length;
        totals.Grants += Locks.History.Grants.Count;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll([StopClientsAsync(), .. _watches.Select(each => each.Watch.DisposeAsync().AsTask())]);
        await Locks.DisposeAsync();
        _ended.Dispose();
    }

    private static List<StoredChange> Under(string prefix, IEnumerable<StoredChange> changes) =>
        [.. changes.Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal))];

    private static void AssertSame(IReadOnlyList<StoredChange> expected, IReadOnlyList<StoredChange> actual)
    {
        // Assert.Equal shows the difference, but is slow for long lists.
        if (!expected.SequenceEqual(actual))
        {
            Assert.Equal(expected, actual);
        }
    }

    private Task StopClientsAsync() => Task.WhenAll(_ended.CancelAsync(), Clients.DisposeAsync().AsTask(), _sessions);

    private Task AwaitWatchesAsync(long revision) => BrokenJobException.WhenAll(_watches.Select(each =>
        _deployment.RequireAsync("old watch", each.Place, () => Assert.True(
            each.Watch.HasReached(revision) || (each.Watch.IsCompacted && MayBeCompacted),
            $"revision {revision} is written, but {each.Watch}"))));

    private async Task<List<StoredChange>?> ReadHistoryAsync(Endpoint witness, long last)
    {
        try
        {
            await witness.GetAsync("mark", Connection.Within(30));
            return await ReadByRevisionAsync(witness.Calls, _prefix, First, last);
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.OutOfRange && MayBeCompacted)
        {
            return null;
        }
    }

    private static async Task CountUnderLockAsync(string[] endpoints, string prefix, CancellationToken ended)
    {
        await using var client = new EtcdClient(
            new EtcdClientOptions { Endpoints = endpoints, User = "root", Password = Endpoint.Password });
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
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
                // An injected fault made a call fail, or the load has ended.
            }
        }
    }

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
