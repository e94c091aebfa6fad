using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;

namespace Quorate;

/// <summary>Does at once, on the calling thread, what a member does in steps and on several threads.</summary>
internal static class StoreShortcuts
{
    private static readonly ConditionalWeakTable<WatchHub, Account> s_accounts = [];

    public static PutResponse Put(this Keyspace keyspace, PutRequest request) => (PutResponse)Write(keyspace, request);

    public static TxnResponse Txn(this Keyspace keyspace, TxnRequest request) => (TxnResponse)Write(keyspace, request);

    public static DeleteRangeResponse DeleteRange(this Keyspace keyspace, DeleteRangeRequest request) =>
        (DeleteRangeResponse)Write(keyspace, request);

    public static TxnResponse ReadTxn(this Keyspace keyspace, TxnRequest request)
    {
        using LazyResponse response = keyspace.BeginReadTxn(request);
        return (TxnResponse)response.ToMessage();
    }

    /// <summary>Begins a compaction, and returns a task that completes when later steps have removed its rows.</summary>
    public static Task Compact(this Keyspace keyspace, long revision)
    {
        keyspace.BeginCompaction(revision);
        return keyspace.PhysicallyCompacted();
    }

    /// <summary>Scans about this many rows for the running compaction, and removes the obsolete ones.</summary>
    public static void CompactStep(this Keyspace keyspace, int keys)
    {
        for (int left = keys; left > 0 && keyspace.CanScanCompacted;)
        {
            left -= keyspace.ScanCompacted(left);
        }

        keyspace.RemoveCompacted(keys);
    }

    public static int ScanCompacted(this Keyspace keyspace, int rows) => keyspace.ScanCompactedRows(rows).Count;

    /// <summary>Builds the index again from the database.</summary>
    public static void Reload(this Keyspace keyspace) => keyspace.Replace(() => { });

    /// <summary>Opens a stream of watches. All such streams of a hub belong to one caller.</summary>
    public static WatchStream Open(this WatchHub hub) =>
        hub.Open(s_accounts.GetValue(hub, _ => new Accounts(hub.Memory).Create()));

    private static IMessage Write(Keyspace keyspace, IMessage request) =>
        Keyspace.Complete(keyspace.Write(request, hasCaller: true));
}
