using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>Tests range requests over many keys (spec 02 §3).</summary>
public sealed class RangeTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(1500)]
    [InlineData(long.MaxValue)]
    public void A_range_response_is_sorted_by_key_regardless_of_the_order_of_writes(long limit)
    {
        const int Keys = 3000;
        using Backend backend = Backend.Open(new SimulatedDisk(1).Mount(), "/db");
        var keyspace = new Keyspace(backend, new Lessor(backend, new FakeTimeProvider(), 1));
        int[] order = [.. Enumerable.Range(0, Keys)];
        new Random(1).Shuffle(order);
        foreach (int number in order)
        {
            ByteString text = ByteString.CopyFromUtf8($"{number:d4}");
            keyspace.Put(new PutRequest { Key = text, Value = text });
            if (number == Keys / 2)
            {
                // Commit only once, so that some keys are read from the database file and the later ones from memory.
                backend.Commit();
            }
        }

        using RangeResult result = keyspace.Range(new RangeRequest
        {
            Key = ByteString.CopyFrom(0),
            RangeEnd = ByteString.CopyFrom(0),
            Limit = limit
        });
        Assert.Equal(Keys, result.Count);
        Assert.Equal(Enumerable.Range(0, limit == 0 ? Keys : (int)Math.Min(limit, Keys)).Select(number => $"{number:d4}"),
            result.ToResponse().Kvs.Select(pair => pair.Key == pair.Value ? pair.Key.ToStringUtf8() : "wrong"));
    }

    /// <summary>
    /// Each page of a paginated range request reports the number of remaining keys. That number is cached, so that the keys need
    /// not be counted again for the next page.
    /// </summary>
    [Fact]
    public void A_paginated_range_request_derives_its_count_of_remaining_keys_from_the_previous_page()
    {
        const int Keys = 1000, Page = 70;
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        for (int number = 0; number < Keys; number++)
        {
            store.Put($"k{number:d4}", "");
        }

        var random = new Random(1);
        long revision = store.Keyspace.Revision;
        string from = "k";
        for (int left = Keys; left > 0; left -= Page)
        {
            RangeResponse page = store.Read(from, "l", revision, Page);
            Assert.Equal((left, left > Page, $"k{Keys - left:d4}"), (page.Count, page.More, page.Kvs[0].Key.ToStringUtf8()));
            from = page.Kvs[^1].Key.ToStringUtf8() + '\0';
            if (left > Keys / 2)
            {
                Assert.Equal(left - Page, KnownCount(store, revision, $"k{Keys - left + Page:d4}", "l"));
            }

            // The key count cached from the previous page must not be used for a different range end or revision.
            store.Put($"k{random.Next(Keys):d4}-new", "");
            store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes($"k{random.Next(Keys):d4}") });
            foreach ((string end, long at) in ((string, long)[])[("k0900", revision), ("\0", revision), ("l", revision + 1)])
            {
                Assert.Equal(store.Read(from, end, at).Kvs.Count, store.Read(from, end, at, Page).Count);
            }
        }
    }

    [Fact]
    public void A_range_request_in_the_middle_of_a_transaction_does_not_make_later_key_counts_wrong()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        for (int number = 0; number < 500; number++)
        {
            store.Put($"k{number:d4}", "");
        }

        static RequestOp Put(string key) => new() { RequestPut = new PutRequest { Key = TestStore.Bytes(key) } };
        var page = new RangeRequest { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l"), Limit = 1 };
        store.Keyspace.Txn(new TxnRequest { Success = { Put("kx"), new RequestOp { RequestRange = page }, Put("ky") } });
        long revision = store.Keyspace.Revision;
        store.Put("kz", "");
        Assert.Equal(501, store.Read("k0001", "l", revision, 1).Count);
    }

    private static long? KnownCount(TestStore store, long revision, string first, string end)
    {
        IndexAndRowsView reading = store.Keyspace.BeginRead();
        reading.Rows.Release();
        return reading.State.PageCounts.Find(revision, TestStore.Bytes(first).ToByteArray(), TestStore.Bytes(end).ToByteArray());
    }
}
