using System.Text;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Watchers that begin in the past read the history in steps (spec 02 §7).</summary>
public sealed class CatchUpTests : IDisposable
{
    private const int Large = 100_000;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public void Dispose() => _store.Dispose();

    [Fact]
    public void One_step_brings_no_more_than_a_megabyte_and_whole_revisions()
    {
        for (int number = 0; number < 50; number++)
        {
            _store.Keyspace.Txn(new TxnRequest
            {
                Success = { Put($"a{number}"), Put($"b{number}") },
            });
        }

        using WatchStream stream = _store.Watches.Open();
        Watch(stream, "", 2);
        WatchOutput[] told = Read(stream);
        const int Most = (1 << 20) + (2 * (Large + 100));
        Assert.All(told, output => Assert.InRange(output.Events.Sum(each => each.Change.Row!.Length), 0, Most));
        Assert.All(told, output => Assert.Equal(0, output.Events.Count % 2));
        Assert.Equal(Enumerable.Range(2, 50).SelectMany(revision => new long[] { revision, revision }), Revisions(told));
    }

    [Fact]
    public void Who_is_least_behind_is_served_first_but_who_is_furthest_is_not_forgotten()
    {
        for (int number = 0; number < 12_000; number++)
        {
            _store.Put("k", "v");
        }

        using WatchStream near = _store.Watches.Open(), far = _store.Watches.Open();
        Watch(far, "k", 2);
        Watch(near, "k", 6_000);
        Assert.True(near.TryRead()!.Created && far.TryRead()!.Created);

        // Who reads does the steps here, for all: the near one has caught up after six of them, and the far one got one
        // meanwhile.
        Assert.Equal(Enumerable.Range(6_000, 6_002).Select(revision => (long)revision), Revisions(Read(near)));
        Assert.Equal(Enumerable.Range(2, 1000).Select(revision => (long)revision), Revisions([far.TryRead()!]));
        Assert.Equal(Enumerable.Range(1_002, 11_000).Select(revision => (long)revision), Revisions(Read(far)));
    }

    [Fact]
    public void A_client_that_receives_nothing_keeps_little_in_memory_and_misses_nothing()
    {
        using WatchStream stream = _store.Watches.Open();
        Watch(stream, "", 0);
        for (int number = 0; number < 100; number++)
        {
            _store.Put("k", new string('v', Large));
            _store.Watches.Dispatch();
        }

        Assert.InRange(_store.Watches.PendingEventCount, 1, (1 << 20) / Large + 1);
        Assert.Equal(Enumerable.Range(2, 100).Select(revision => (long)revision), Revisions(Read(stream)));
        Assert.Equal(0, _store.Watches.PendingEventCount);
        Assert.Equal(0, _store.Watches.SlowWatcherCount);
    }

    [Fact]
    public void Previous_values_are_read_for_whole_revisions_up_to_a_limit()
    {
        foreach (string value in (string[])["one", "two", "three"])
        {
            _store.Keyspace.Txn(new TxnRequest { Success = { Put("a", value), Put("b", value) } });
        }

        _store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes("a") });
        using WatchStream stream = _store.Watches.Open();
        Watch(stream, "", 2);
        IReadOnlyList<WatchEvent> events = Read(stream).SelectMany(output => output.Events).ToArray();
        Assert.Equal(7, events.Count);
        Assert.Equal([null, null, "one", "one"], Values(_store.Watches.PreviousOf(events, 0, 1)));
        Assert.Equal(["two", "two"], Values(_store.Watches.PreviousOf(events, 4, 1)));
        Assert.Equal(["two", "two", "three"], Values(_store.Watches.PreviousOf(events, 4, 1000)));

        _store.Compact(4);
        Assert.Equal([null, null, null, null, null, null, "three"], Values(_store.Watches.PreviousOf(events, 0, 1000)));
    }

    [Fact]
    public async Task Many_watchers_that_return_at_once_all_receive_the_history()
    {
        using var ended = new CancellationTokenSource();
        for (int number = 0; number < 5_000; number++)
        {
            _store.Put($"k{number % 10}", $"{number}");
        }

        Task running = _store.Watches.RunAsync(ended.Token);
        int[] received = await Task.WhenAll(Enumerable.Range(0, 40).Select(async number =>
        {
            using WatchStream stream = _store.Watches.Open();
            Watch(stream, $"k{number % 10}", 2 + (number * 100));
            int events = 0, expected = Enumerable.Range(number * 100, 5_000 - (number * 100))
                .Count(put => put % 10 == number % 10);
            while (events < expected)
            {
                events += (await stream.ReadAsync(CancellationToken.None))!.Events.Count;
            }

            return events;
        }));
        await ended.CancelAsync();
        await running;
        Assert.Equal(Enumerable.Range(0, 40).Select(number => 500 - (number * 10)), received);
    }

    private static RequestOp Put(string key, string? value = null) => new()
    {
        RequestPut = new PutRequest { Key = TestStore.Bytes(key), Value = TestStore.Bytes(value ?? new string('v', Large)) },
    };

    private static void Watch(WatchStream stream, string key, long from) => stream.Create(new WatchCreateRequest
    {
        Key = TestStore.Bytes(key),
        RangeEnd = key.Length == 0 ? TestStore.Bytes("\0") : Google.Protobuf.ByteString.Empty,
        StartRevision = from,
    });

    private static WatchOutput[] Read(WatchStream stream)
    {
        var told = new List<WatchOutput>();
        while (stream.TryRead() is { } output)
        {
            told.Add(output);
        }

        return [.. told];
    }

    private static IEnumerable<long> Revisions(WatchOutput[] told) =>
        told.SelectMany(output => output.Events).Select(each => each.Revision);

    private static IEnumerable<string?> Values(IReadOnlyList<byte[]?> pairs) =>
        pairs.Select(pair => pair is null ? null : Encoding.UTF8.GetString(KeyValue.Parser.ParseFrom(pair).Value.Span));
}
