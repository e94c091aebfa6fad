using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using SortOrder = Quorate.Protocol.RangeRequest.Types.SortOrder;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.Mvcc.Tests;

public sealed class SortTests : IDisposable
{
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public void Dispose() => _store.Dispose();

    /// <summary>Few different bytes give equal values, values that begin with others, and zeros that look like padding.</summary>
    [Theory]
    [InlineData(SortOrder.Ascend)]
    [InlineData(SortOrder.Descend)]
    public void Values_are_sorted_bytewise_and_equal_ones_by_key_at_every_limit(SortOrder order)
    {
        var random = new Random(1);
        List<byte[]> values = [[]];
        while (values.Count < 700)
        {
            values.Add([.. values[random.Next(values.Count)], .. random.GetItems<byte>([0, 0, 1, 255], random.Next(5))]);
        }

        byte[][] shuffled = [.. values.OrderBy(_ => random.Next())];
        Store(shuffled);
        string HexOf(int key) => Convert.ToHexString(shuffled[key]);
        IEnumerable<int> keys = Enumerable.Range(0, shuffled.Length);
        string[] expected = [.. (order == SortOrder.Ascend ? keys.OrderBy(HexOf, StringComparer.Ordinal)
            : keys.OrderByDescending(HexOf, StringComparer.Ordinal)).Select(KeyOf)];

        foreach (int limit in Enumerable.Range(1, 70).Concat([255, 256, 466, 699, 700, 701]))
        {
            using LazyResponse response = _store.Keyspace.BeginRange(ByValue(order, limit));
            var range = (RangeResponse)Keyspace.Complete(response);
            Assert.Equal(expected.Take(limit), range.Kvs.Select(pair => pair.Key.ToStringUtf8()));
            Assert.Equal(limit < shuffled.Length, range.More);
        }
    }

    /// <summary>The work is counted in visited keys, and each comparison of two whole values is at least one.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(10)]
    [InlineData(int.MaxValue)]
    public void Values_that_begin_alike_are_compared_a_few_times_each_and_in_short_steps(int different)
    {
        const int Keys = 8000;
        var random = new Random(1);
        Store([.. Enumerable.Range(0, Keys).Select(_ => random.Next(different))
            .Select(id => TestStore.Bytes($$"""{"kind":"{{id % 3}}","version":"one","id":"{{id:x8}}"}""").ToByteArray())]);
        using LazyResponse response = _store.Keyspace.BeginRange(ByValue(SortOrder.Ascend, limit: 0));
        var scan = new RangeScan(response.Read, ByValue(SortOrder.Ascend, limit: 0), new ReadPosition(_store.Keyspace.Revision),
            new PagingCountCache());

        int[] steps = [.. scan.Steps()];

        Assert.InRange(steps.Sum(), Keys, 8 * Keys);
        Assert.InRange(steps.Max(), 0, 2 * RangeScan.Batch);
    }

    [Fact]
    public void A_limit_bounds_the_memory_of_a_sort_even_if_each_key_displaces_another()
    {
        Store([.. Enumerable.Range(0, 8000).Select(key => TestStore.Bytes(KeyOf(key)).ToByteArray())]);
        var accounts = new Accounts(32 * 1024);
        using LazyResponse response = _store.Keyspace.BeginRange(ByValue(SortOrder.Descend, limit: 100));
        response.Read.Prolong(accounts.Create());

        Assert.Equal(KeyOf(7999), ((RangeResponse)Keyspace.Complete(response)).Kvs[0].Key.ToStringUtf8());
    }

    private static string KeyOf(int number) => $"k{number:d4}";

    private static RangeRequest ByValue(SortOrder order, int limit) => new()
    {
        Key = TestStore.Bytes("k"),
        RangeEnd = TestStore.Bytes("l"),
        SortTarget = SortTarget.Value,
        SortOrder = order,
        Limit = limit,
    };

    private void Store(byte[][] values)
    {
        IEnumerable<RequestOp> puts = values.Select((value, key) =>
            new RequestOp { RequestPut = new() { Key = TestStore.Bytes(KeyOf(key)), Value = ByteString.CopyFrom(value) } });
        _store.Keyspace.Write(new TxnRequest { Success = { puts } }, hasCaller: false);
        _store.Backend.Commit();
    }
}
