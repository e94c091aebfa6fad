using Quorate.Mvcc;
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
        if (member.Options.Disk is { IsNearlyFull: true } disk && SizeOf(member.Keyspace, request) is > 0 and long size
            && !disk.TryClaim(size))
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

    private static long SizeOf(Keyspace keys, DeleteRangeRequest? deletion)
    {
        if (deletion is not { RangeEnd.IsEmpty: false })
        {
            return 0;
        }

        byte[]? below = deletion.RangeEnd.Span is [0] ? null : deletion.RangeEnd.ToByteArray();
        return keys.KeyLengths(deletion.Key.ToByteArray(), below).Sum(length => (long)TombstoneSize + length);
    }
}
