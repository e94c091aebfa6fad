using System.Text;
using Quorate.Fairness;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests watches that start at a past revision and replay the history in steps (spec 02 §7).</summary>
public sealed class CatchUpTests : IDisposable
{
    private const int Large = 100_000;

    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public void Dispose() => _store.Dispose();

    /// <summary>The events of one revision are never split between responses.</summary>
    [Fact]
    public void A_watch_response_with_past_events_is_limited_to_about_a_megabyte()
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
        WatchOutput[] responses = Read(stream);
        const int Most = (1 << 20) + (2 * (Large + 100));
        Assert.All(responses, output => Assert.InRange(output.Events.Sum(each => each.Change.Row!.Length), 0, Most));
        Assert.All(responses, output => Assert.Equal(0, output.Events.Count % 2));
        Assert.Equal(Enumerable.Range(2, 50).SelectMany(revision => new long[] { revision, revision }), Revisions(responses));
    }

    [Fact]
    public void The_watcher_that_lags_least_catches_up_first_without_starving_the_others()
    {
        for (int number = 0; number < 12_000; number++)
        {
            _store.Put("k", "v");
        }

        using WatchStream near = _store.Watches.Open(), far = _store.Watches.Open();
        Watch(far, "k", 2);
        Watch(near, "k", 6_000);
        Assert.True(near.TryRead()!.Created && far.TryRead()!.Created);

        // Reading either stream lets both watchers catch up, in batches of 1000 revisions. The watcher "near" lags less, so it
        // has priority: it gets all of its six batches while "far" gets only one.
        Assert.Equal(Enumerable.Range(6_000, 6_002).Select(revision => (long)revision), Revisions(Read(near)));
        Assert.Equal(Enumerable.Range(2, 1000).Select(revision => (long)revision), Revisions([far.TryRead()!]));
        Assert.Equal(Enumerable.Range(1_002, 11_000).Select(revision => (long)revision), Revisions(Read(far)));
    }

    /// <summary>All events are still delivered when the stream is read later.</summary>
    [Fact]
    public void A_watch_stream_buffers_only_a_third_of_the_memory_budget_while_nobody_reads_it()
    {
        using WatchStream stream = _store.Watches.Open(new Accounts(16 << 20).Create());
        Watch(stream, "", 0);
        for (int number = 0; number < 100; number++)
        {
            _store.Put("k", new string('v', Large));
            _store.Watches.Dispatch();
        }

        Assert.InRange(_store.Watches.PendingEventCount, 1, ((16 << 20) / 3 / Large) + 1);
        Assert.Equal(Enumerable.Range(2, 100).Select(revision => (long)revision), Revisions(Read(stream)));
        Assert.Equal(0, _store.Watches.PendingEventCount);
        Assert.Equal(0, _store.Watches.SlowWatcherCount);
    }

    [Fact]
    public void Watch_events_have_their_previous_values_until_those_are_compacted()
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
        Assert.Equal([null, null, "one", "one", "two", "two", "three"], Values(_store.PreviousOf(events)));

        _store.Compact(4);
        Assert.Equal([null, null, null, null, null, null, "three"], Values(_store.PreviousOf(events)));
    }

    [Fact]
    public async Task Many_concurrent_watchers_all_receive_the_past_events_they_asked_for()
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
        })).WaitAsync(TimeSpan.FromMinutes(2));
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
        var responses = new List<WatchOutput>();
        while (stream.TryRead() is { } output)
        {
            responses.Add(output);
        }

        return [.. responses];
    }

    private static IEnumerable<long> Revisions(WatchOutput[] responses) =>
        responses.SelectMany(output => output.Events).Select(each => each.Revision);

    private static IEnumerable<string?> Values(IReadOnlyList<byte[]?> pairs) =>
        pairs.Select(pair => pair is null ? null : Encoding.UTF8.GetString(KeyValue.Parser.ParseFrom(pair).Value.Span));
}
