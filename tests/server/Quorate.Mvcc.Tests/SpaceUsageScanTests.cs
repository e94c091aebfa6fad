using System.Text.RegularExpressions;
using Quorate.Protocol;
using Quorate.Protocol.SpaceUse;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class SpaceUsageScanTests : IDisposable
{
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    /// <summary>The model: all changes that are not compacted. A deletion has no length.</summary>
    private readonly List<(string Key, long Revision, int? Length)> _changes = [];

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(1, "/")]
    [InlineData(2, "/")]
    [InlineData(3, "a/")]
    public void The_figures_equal_an_exact_count_despite_concurrent_writes_and_compactions(int seed, string separator)
    {
        var random = new Random(seed);
        for (int round = 0; round < 30; round++)
        {
            for (int change = 0; change < 60; change++)
            {
                Change(random);
            }

            string prefix = new(random.GetItems<char>("ab/", random.Next(3)));
            var request = new SpaceRequest
            {
                Prefix = TestStore.Bytes(prefix),
                Separator = TestStore.Bytes(separator),
                Depth = random.Next(3),
                Limit = random.Next(1, 30),
            };
            SpaceUsageScan scan = Start(request, cachedRows: random.Next(3) * 200);
            for (int step = 0, disturbed = random.Next(40); scan.Step(20); step++)
            {
                Change(random);
                if (step == disturbed)
                {
                    Compact(_store.Keyspace.Revision - random.Next(5));
                }

                _store.Keyspace.CompactStep(50);
                _store.Backend.Commit();
            }

            SpaceResponse response = scan.Finish(_store.Backend);
            var keys = _changes.Where(each => each.Revision <= response.Header.Revision && Has(each.Key, prefix))
                .GroupBy(each => each.Key, each => each.Length).Select(each => RowOf(each.Key, [.. each])).ToList();
            var all = keys.SelectMany(key => Regex.Matches(NameOf(key)[prefix.Length..], $@"\G(?>(?:{separator})*).+?{separator}")
                .Take(request.Depth == 0 ? 64 : (int)request.Depth)
                .Select(level => (Name: NameOf(key)[..(prefix.Length + level.Index + level.Length)], Row: key)))
                .GroupBy(each => each.Name, each => each.Row).Select(each => Sum(each.Key, [.. each])).ToList();
            List<SpaceRow> prefixes = Largest(
                all.Where(row => !all.Exists(other => IsInside(other, row) && SizeOf(other) == SizeOf(row))), request);
            prefixes.ForEach(row => row.Level = prefixes.Count(other => IsInside(row, other)));

            Assert.False(response.Approximate);
            Assert.Equal(Sum(prefix, keys), response.Total);
            Assert.Equal(Largest(keys, request), response.LargestKeys);
            Assert.Equal(prefixes.Where(row => row.Level == 0).SelectMany(Tree), response.Prefixes);

            IEnumerable<SpaceRow> Tree(SpaceRow top) =>
                prefixes.Where(row => row.Level == top.Level + 1 && IsInside(row, top)).SelectMany(Tree).Prepend(top);
        }
    }

    [Fact]
    public void A_scan_ends_even_if_every_step_meets_a_compaction()
    {
        _store.Put("a", "");
        SpaceUsageScan scan = Start(new SpaceRequest());
        for (int step = 0; scan.Step(1); step++)
        {
            Assert.InRange(step, 0, 20);
            _store.Compact(_store.Put("b", "").Header.Revision);
        }

        Assert.True(scan.Finish(_store.Backend).Approximate);
    }

    [Fact]
    public void A_scan_starts_over_when_the_database_is_replaced()
    {
        Array.ForEach(["a", "b", "c"], key => _store.Put(key, ""));
        _store.Backend.Commit();
        SpaceUsageScan scan = Start(new SpaceRequest());
        _store.Keyspace.Reload();
        Assert.Equal(3, Run(scan).Total.Keys);
    }

    [Fact]
    public void Long_names_are_truncated_but_counted_separately()
    {
        string stem = new('k', 5000);
        Array.ForEach(["a/1", "b/1", "b/2"], end => _store.Put(stem + end, ""));
        Assert.Equal([(1024, true, 2 * 5067L), (1024, true, 5067L)],
            Run(Start(new SpaceRequest())).Prefixes.Select(row => (row.Name.Length, row.NameTruncated, row.LiveBytes)));
    }

    [Fact]
    public void Rows_that_do_not_fit_the_cache_are_counted_too()
    {
        IEnumerable<RequestOp> puts = Enumerable.Range(1000, 2100).Select(number =>
            new RequestOp { RequestPut = new PutRequest { Key = TestStore.Bytes($"{number}") } });
        _store.Keyspace.Txn(new TxnRequest { Success = { puts } });
        _store.Put("tiny", "v");
        _store.Put("huge", new string('v', 3_000_000));
        Assert.Equal((2102 * 68) + 3_000_001, Run(Start(new SpaceRequest(), cachedRows: 5000)).Total.LiveBytes);
    }

    private static string NameOf(SpaceRow row) => row.Name.ToStringUtf8();

    private static long SizeOf(SpaceRow row) => row.LiveBytes + row.HistoryBytes;

    private static bool Has(string key, string prefix) => key.StartsWith(prefix, StringComparison.Ordinal);

    private static bool IsInside(SpaceRow inner, SpaceRow outer) =>
        inner.Name.Length > outer.Name.Length && inner.Name.Span.StartsWith(outer.Name.Span);

    private static List<SpaceRow> Largest(IEnumerable<SpaceRow> rows, SpaceRequest request) =>
        [.. rows.OrderByDescending(SizeOf).ThenBy(NameOf, StringComparer.Ordinal).Take((int)request.Limit)];

    private static SpaceRow RowOf(string key, List<int?> lengths) => Sum(key, [.. lengths.Select((length, index) =>
        index == lengths.Count - 1 && length is { } live
            ? new SpaceRow { Keys = 1, LiveBytes = 64 + key.Length + live }
            : new SpaceRow { HistoryRevisions = 1, HistoryBytes = 64 + key.Length + (length ?? 0) })]);

    private static SpaceRow Sum(string name, List<SpaceRow> rows) => new()
    {
        Name = TestStore.Bytes(name),
        Keys = rows.Sum(row => row.Keys),
        LiveBytes = rows.Sum(row => row.LiveBytes),
        HistoryRevisions = rows.Sum(row => row.HistoryRevisions),
        HistoryBytes = rows.Sum(row => row.HistoryBytes),
    };

    private SpaceUsageScan Start(SpaceRequest request, int cachedRows = 0) =>
        new(_store.Keyspace, request, [SpaceUsageScan.RangeOf(request)], cachedRows);

    private SpaceResponse Run(SpaceUsageScan scan)
    {
        for (int step = 0; scan.Step(); step++)
        {
            Assert.InRange(step, 0, 100);
        }

        return scan.Finish(_store.Backend);
    }

    private void Change(Random random)
    {
        string key = new(random.GetItems<char>("ab/", random.Next(1, 8)));
        int length = random.Next(4) * 50;
        if (random.Next(3) > 0)
        {
            _changes.Add((key, _store.Put(key, new string('v', length)).Header.Revision, length));
        }
        else if (_store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes(key) }).Deleted > 0)
        {
            _changes.Add((key, _store.Keyspace.Revision, null));
        }
    }

    private void Compact(long revision)
    {
        _store.Keyspace.Compact(revision);
        var kept = _changes.Where(each => each.Revision <= revision).GroupBy(each => each.Key).Select(each => each.Last())
            .Where(last => last.Length is not null).ToHashSet();
        _changes.RemoveAll(each => each.Revision <= revision && !kept.Contains(each));
    }
}
