using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class HistoryHashTests
{
    /// <summary>The expected hash is that of etcd 3.5.16 and 3.5.30 (spec 03 §4.5).</summary>
    [Fact]
    public void HashKV_matches_etcd_after_a_transaction_deletes_the_only_key_and_puts_it_again()
    {
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        store.Put("k", "1");
        store.Compact(2);

        store.Keyspace.Txn(new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestDeleteRange = new() { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("\0") } },
                new RequestOp { RequestPut = new() { Key = TestStore.Bytes("k"), Value = TestStore.Bytes("2") } },
            },
        });

        Assert.Equal(4294744474, store.Keyspace.HashKv(0).Hash);
    }
}
