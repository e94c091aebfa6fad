using System.Collections.Concurrent;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Clients;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Pressure;

/// <summary>
/// Rounds of bursts, lists, transactions and watches, which a seed spreads over the routes. Some clients read nothing until the
/// round's writes are done and their revision is compacted. Each response is compared with the store.
/// </summary>
/// <param name="routes">The first one is plain gRPC.</param>
internal sealed class MixedLoad(Route[] routes, int seed, CancellationToken cancellation)
{
    private const int ListKeys = 200;
    private const int ListValue = 2000;
    private const int BurstBytes = 24_000_000;

    private static readonly ByteString s_noise = HeavyCallTests.SmallServers.Noise(1_400_000);
    private static readonly int[] s_sizes = [3000, 15_000, 60_000, 100_000, 1_400_000];

    private readonly Random _random = new(seed);
    private readonly ConcurrentDictionary<string, long> _revisions = [];

    /// <summary>Clients use WebSockets only for streams.</summary>
    private readonly Route[] _unary = [.. routes.Where(route => route.Form != UnreadCalls.Form.WebSocket)];

    public async Task RunAsync()
    {
        await RewriteListAsync();
        _random.Shuffle(_unary);
        foreach (Route[] bursting in _unary.Chunk(3))
        {
            await RunRoundAsync(bursting);
        }

        var keys = new RangeRequest(Under("")) { KeysOnly = true };
        RangeResponse stored = await CallAsync<RangeResponse>(routes[0], "KV/Range", keys);
        Assert.Equal(_revisions.Count, stored.Count);
        Assert.All(stored.Kvs, pair => Assert.Equal(_revisions[pair.Key.ToStringUtf8()], pair.ModRevision));
    }

    private static RangeRequest Under(string prefix) =>
        new() { Key = ByteString.CopyFromUtf8($"{prefix}/"), RangeEnd = ByteString.CopyFromUtf8($"{prefix}0") };

    private static PutRequest Put(string key, int size) =>
        new() { Key = ByteString.CopyFromUtf8(key), Value = UnsafeByteOperations.UnsafeWrap(s_noise.Memory[..size]) };

    private static Task Many(int count, Func<int, Task> run) => Task.WhenAll(Enumerable.Range(0, count).Select(run));

    private static void CheckList(RangeResponse list) =>
        Assert.Equal(ListKeys, list.Kvs.Count(pair => pair.Value.Span.SequenceEqual(s_noise.Span[..ListValue])));

    private async Task RunRoundAsync(Route[] bursting)
    {
        long first = _revisions.Values.Max() + 1;
        var written = new TaskCompletionSource();
        var compacted = new TaskCompletionSource();
        Task[] slowLists = [.. _unary.Select(route => ListAsync(route, () => compacted.Task))];
        Task[] watches =
        [
            .. routes.Select(route => WatchAsync(route, Under("/list"), first, ListKeys, () => written.Task)),
            .. routes.Select(route => Many(_random.Next(route.IsGrpc ? 600 : 30),
                _ => WatchAsync(route, Under("/end"), first, count: 1, pause: null))),
        ];
        await Task.WhenAll(
        [
            .. bursting.Select(route => BurstAsync(route, s_sizes[_random.Next(s_sizes.Length)])),
            .. _unary.Select(route => Many(_random.Next(route.IsGrpc ? 40 : 8), _ => ListAsync(route, pause: null))),
            .. _unary.Select(route => Many(_random.Next(route.IsGrpc ? 40 : 8), number => TxnAsync(route, number))),
            RewriteListAsync(),
        ]);
        await PutAsync(routes[0], "/end/round", 1);
        written.SetResult();
        await Task.WhenAll(watches);
        await CallAsync<CompactionResponse>(routes[0], "KV/Compact",
            new CompactionRequest { Revision = _revisions["/end/round"], Physical = true });
        compacted.SetResult();
        await Task.WhenAll(slowLists);
    }

    private Task RewriteListAsync() => Many(ListKeys, number => PutAsync(routes[0], $"/list/{number}", ListValue));

    private Task BurstAsync(Route route, int size) => Many(Math.Min(BurstBytes / size, route.IsGrpc ? 2000 : 100),
        number => PutAsync(route, $"/burst/{route}/{number}", size));

    private async Task PutAsync(Route route, string key, int size) =>
        _revisions[key] = (await CallAsync<PutResponse>(route, "KV/Put", Put(key, size))).Header.Revision;

    private async Task ListAsync(Route route, Func<Task>? pause) =>
        CheckList(await CallAsync<RangeResponse>(route, "KV/Range", Under("/list"), pause));

    private async Task TxnAsync(Route route, int number)
    {
        string key = $"/txn/{route}/{number}";
        TxnResponse response = await CallAsync<TxnResponse>(route, "KV/Txn", new TxnRequest
        {
            Success = { new RequestOp { RequestPut = Put(key, 1) }, new RequestOp { RequestRange = Under("/list") } },
        });
        _revisions[key] = response.Header.Revision;
        CheckList(response.Responses[1].ResponseRange);
    }

    private async Task WatchAsync(Route route, RangeRequest keys, long first, int count, Func<Task>? pause)
    {
        var create = new WatchCreateRequest { Key = keys.Key, RangeEnd = keys.RangeEnd, StartRevision = first };
        var seen = new HashSet<ByteString>();
        await foreach (WatchResponse response in
            route.CallAsync<WatchResponse>("Watch/Watch", new WatchRequest { CreateRequest = create }, pause, cancellation))
        {
            Assert.False(response.Canceled, $"{route}: {response.CancelReason}");
            Assert.All(response.Events, change => Assert.True(change.Kv.ModRevision >= first && seen.Add(change.Kv.Key)));
            if (seen.Count == count)
            {
                return;
            }
        }
    }

    private ValueTask<T> CallAsync<T>(Route route, string method, IMessage request, Func<Task>? pause = null)
        where T : IMessage, new() => route.CallAsync<T>(method, request, pause, cancellation).FirstAsync(cancellation);
}
