using Quorate.Mvcc;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Server.Replication;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Refuses a deletion whose tombstones do not fit on a full disk. Once it was in the log, the member could neither apply it nor
/// start again.
/// </summary>
internal static class DeletionSpace
{
    /// <summary>The bytes of a tombstone in the database, apart from its key.</summary>
    private const int TombstoneSize = 48;

    /// <exception cref="EtcdException">The deletions of the request do not fit.</exception>
    public static void Check(IMember member, InternalRaftRequest request)
    {
        if (member.Options.Disk?.RoomForChange is < long.MaxValue and long room && SizeOf(member.Keyspace, request) > room)
        {
            throw new EtcdException(EtcdErrors.NoSpace.Code, EtcdErrors.NoSpace.Message)
            {
                Advice = "the disk has no room to record so many deletions: delete a smaller range, compact, and continue",
            };
        }
    }

    private static long SizeOf(Keyspace keys, InternalRaftRequest request) => request.Txn is { } txn
        ? TxnSum.Of(txn, operation => SizeOf(keys, operation.RequestDeleteRange), static _ => 0)
        : SizeOf(keys, request.DeleteRange);

    /// <summary>An estimate that takes the first key as typical.</summary>
    private static long SizeOf(Keyspace keys, DeleteRangeRequest? deletion)
    {
        if (deletion is not { RangeEnd.IsEmpty: false })
        {
            return 0;
        }

        using LazyResponse first =
            keys.BeginRange(new RangeRequest { Key = deletion.Key, RangeEnd = deletion.RangeEnd, Limit = 1, KeysOnly = true });
        return first.ToMessage() is RangeResponse { Kvs: [var pair] } all ? all.Count * (TombstoneSize + pair.Key.Length) : 0;
    }
}
