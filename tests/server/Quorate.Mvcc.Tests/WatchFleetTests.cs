using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using static Quorate.Mvcc.Tests.TestStore;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests what many callers share: scans of the history, routes, and the events of a large deletion.</summary>
public sealed class WatchFleetTests : IDisposable
{
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");
    private readonly Accounts _accounts = new(FairScheduler.Shared, new MemoryBudget(8 << 20, new FakeTimeProvider()));

    public void Dispose() => _store.Dispose();

    [Fact]
    public void A_lone_scan_keeps_nothing_and_after_the_second_each_reads_only_its_own_rows()
    {
        Fill(10_000);
        var cache = new SegmentIndexCache(() => long.MaxValue);
        Assert.Equal((10_000, 0), (RowsVisited(cache, "00001", 2), cache.Bytes));
        Assert.Equal(5000, RowsVisited(cache, "00002", 5002));
        Assert.Equal(5001, RowsVisited(cache, "07000", 2));
        Assert.Equal([1, 1, 0], [RowsVisited(cache, "00003", 2), RowsVisited(cache, "09999", 77), RowsVisited(cache, "x", 2)]);
    }

    [Fact]
    public void A_full_cache_takes_no_more_segments()
    {
        Fill(1000);
        var cache = new SegmentIndexCache(() => 1);
        Assert.Equal([1000, 500, 500, 500], ((int[])[2, 502, 2, 2]).Select(from => RowsVisited(cache, "x", from)));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 100)]
    [InlineData(3, 255)]
    public void Watchers_that_resume_anywhere_get_exactly_their_events(int seed, int padding)
    {
        var random = new Random(seed);
        var changes = new List<(long Revision, Change Change)>();
        _store.Keyspace.Changed += (revision, made) => changes.AddRange(made.Select(each => (revision, each)));
        string Key(int number) => $"{number:D4}".Insert(2, new string('x', padding));
        for (int round = 0; round < 30; round++)
        {
            for (int write = random.Next(150); write >= 0; write--)
            {
                int first = random.Next(5000), kind = random.Next(60);
                if (kind == 0)
                {
                    _store.Keyspace.DeleteRange(new() { Key = Bytes(Key(first)), RangeEnd = Bytes(Key(first + 2000)) });
                    continue;
                }

                IEnumerable<RequestOp> puts = Enumerable.Range(first, kind == 1 ? 400 : 1)
                    .Select(each => new RequestOp { RequestPut = new PutRequest { Key = Bytes(Key(each)) } });
                _store.Keyspace.Txn(new TxnRequest { Success = { puts } });
            }

            _store.Watches.Dispatch();
            if (round % 10 == 9)
            {
                _store.Compact(_store.Keyspace.Revision / 3);
            }

            if (round % 3 == 0)
            {
                _store.Backend.Commit();
            }

            using WatchStream stream = Open();
            var expected = new Dictionary<long, IEnumerable<(long, string)>>();
            for (int watch = round % 10 == 8 ? 200 : 4; watch > 0; watch--)
            {
                int first = random.Next(5400), kind = random.Next(3);
                string end = ((string[])["", Key(first + 1 + random.Next(20)), first > 5000 ? "\0" : ""])[kind];
                long oldest = Math.Max(1, _store.Keyspace.CompactedRevision);
                long from = Math.Max(oldest, random.NextInt64(_store.Keyspace.Revision));
                var request = new WatchCreateRequest { Key = Bytes(Key(first)), RangeEnd = Bytes(end), StartRevision = from };
                var range = new KeyRange(request.Key.ToByteArray(), request.RangeEnd.ToByteArray());
                expected[stream.Create(request)!.Value] = changes.Where(each => each.Revision >= from)
                    .Where(each => range.Contains(each.Change.Key)).Select(each => (each.Revision, Describe(each.Change)));
            }

            ILookup<long, WatchOutput> received = Read(stream).ToLookup(output => output.WatchId);
            Assert.All(expected, watch => Assert.Equal(watch.Value,
                received[watch.Key].SelectMany(output => output.Events).Select(each => (each.Revision, Describe(each.Change)))));
        }

        Assert.NotEqual(0, _store.Watches.Segments.Bytes);

        static string Describe(Change change) => Convert.ToHexString(change.Row ?? change.Key);
    }

    [Fact]
    public void Callers_of_one_key_may_come_and_go_in_any_order()
    {
        var random = new Random(1);
        WatchStream[] streams = [.. Enumerable.Range(0, 5).Select(_ => Open())];
        for (int step = 0; step < 1000; step++)
        {
            (WatchStream stream, int id) = (streams[random.Next(streams.Length)], random.Next(1, 3));
            stream.Cancel(id);
            _ = random.Next(3) == 0 ? stream.Create(new WatchCreateRequest { Key = Bytes("k"), WatchId = id }) : null;
            _store.Put("k", "");
            _store.Watches.Dispatch();
            Assert.All(streams, each => Assert.Equal(each.Count, Read(each).Sum(output => output.Events.Count)));
            Assert.All(streams, each => Assert.InRange(each.Watchers.DistinctBy(watcher => watcher.Group).Count(), 0, 1));
        }
    }

    [Fact]
    public void Overlapping_ranges_get_a_large_deletion_at_once_within_a_small_budget()
    {
        const int Keys = 20_000;
        Fill(Keys);
        WatchStream[] streams = [.. Enumerable.Range(0, 40).Select(_ => Open())];
        foreach ((int index, WatchStream stream) in streams.Index())
        {
            stream.Create(new WatchCreateRequest { Key = Bytes($"{index * 100:D5}"), RangeEnd = Bytes(":") });
        }

        _store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = Bytes("0"), RangeEnd = Bytes(":") });
        _store.Watches.Dispatch();
        Assert.Equal(0, _store.Watches.SlowWatcherCount);
        Assert.All(streams, (stream, index) => Assert.True(Enumerable.Range(0, Keys).Skip(index * 100)
            .SequenceEqual(Read(stream).SelectMany(output => output.Events).Select(each => int.Parse(each.Change.Key, null)))));
    }

    [Theory]
    [InlineData(1, 20_000)]
    [InlineData(2, 3999)]
    public void The_read_of_a_large_revision_stops_once_all_its_watchers_have_ended(int ended, int collected)
    {
        Fill(20_000);
        _store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = Bytes("0"), RangeEnd = Bytes(":") });
        var all = new WatchCreateRequest { Key = Bytes("0"), RangeEnd = Bytes(":"), StartRevision = _store.Keyspace.Revision };
        using WatchStream stream = Open();
        stream.Create(all);
        stream.Create(all);
        List<Watcher> watchers = [.. stream.Watchers];
        using var batch = new CatchUpBatch(watchers, maxBytes: 1 << 20);

        watchers[..ended].ForEach(watcher => stream.Cancel(watcher.Id));
        batch.Read(_store.Watches, new Accounts(1 << 30).Create(), shortfall: null);

        Assert.Equal(collected, batch.EventsOf(watchers[1])?.Count);
    }

    private static IEnumerable<WatchOutput> Read(WatchStream stream)
    {
        while (stream.TryRead() is { } output)
        {
            yield return output;
        }
    }

    private WatchStream Open() => _store.Watches.Open(_accounts.Create());

    private void Fill(int keys)
    {
        for (int key = 0; key < keys; key++)
        {
            _store.Put($"{key:D5}", "");
        }
    }

    private int RowsVisited(SegmentIndexCache cache, string key, long from)
    {
        int rows = 0;
        IndexAndRowsView reading = _store.Keyspace.BeginRead();
        var scan = new HistoryScan(cache, reading.Rows, 0, [new(Bytes(key).ToByteArray(), [])], (_, _, _, _) => ++rows > 0);
        Assert.Equal(reading.Revision, scan.Run(from, reading.Revision));
        reading.Rows.Release();
        return rows;
    }
}
