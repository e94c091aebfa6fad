using Google.Protobuf;
using Quorate.Protocol;
using static Quorate.Protocol.Compare.Types;

namespace Quorate.Server.Api.Locking;

/// <summary>
/// Sums up what failed Lock or Campaign calls at this member have written to their key in a lock's queue. That decides how the
/// key can be deleted safely.
/// </summary>
/// <param name="Last">The latest write of the key by one of these calls.</param>
/// <param name="Writes">The number of their writes since the key was created.</param>
internal sealed record AbandonedLockKey(LockKeyWrite Last, long Writes)
{
    /// <summary>
    /// Returns the record <c>known</c>, if there is one, combined with the last write of another failed call. If the key was
    /// deleted and created again between two writes, only the writes of the newer key count.
    /// </summary>
    public static AbandonedLockKey Merge(AbandonedLockKey? known, LockKeyWrite entry)
    {
        if (known is null || known.Last.Created < entry.Created)
        {
            return new AbandonedLockKey(entry, entry.Writes);
        }

        LockKeyWrite last = entry.Revision > known.Last.Revision ? entry : known.Last;
        return known.Last.Created == entry.Created ? new AbandonedLockKey(last, known.Writes + entry.Writes) : known;
    }

    /// <summary>Returns a transaction that deletes the key, but never takes the lock from a call that has succeeded.</summary>
    /// <remarks>
    /// <para>
    /// All calls with the same lease share one key, even on different members. So a failed call cannot simply delete it: a retry,
    /// or an earlier call, may hold the lock through it.
    /// </para>
    /// <para>
    /// A call enters the queue by writing the key. Calls that enter after <see cref="Last"/> are safe, because the transaction
    /// requires that the key is unchanged since then. Earlier calls are safe if any one of three facts holds. First, the failed
    /// calls made all writes of the key, so there is no earlier call. Second, the key was still behind an older one at that last
    /// write: an earlier call that reached the front afterwards would have noticed the write, and written the key again before it
    /// succeeded. Third, an older key still exists, so nobody holds the lock through this one.
    /// </para>
    /// <para>
    /// The conditions are evaluated when the log entry is applied, so the transaction is safe however late and however often it
    /// arrives. An earlier call that still waits at another member loses its key and fails. That is deliberate: keeping the key
    /// for it would block the queue whenever that member has crashed.
    /// </para>
    /// </remarks>
    public TxnRequest Removal(LockQueue queue, ByteString key)
    {
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } };
        var isOldest = new Compare
        {
            Key = queue.Prefix,
            RangeEnd = queue.End,
            Target = CompareTarget.Create,
            Result = CompareResult.Greater,
            CreateRevision = Last.Created - 1,
        };
        var deleteUnlessOldest = new RequestOp { RequestTxn = new TxnRequest { Compare = { isOldest }, Failure = { delete } } };
        return new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = CompareTarget.Mod, ModRevision = Last.Revision } },
            Success = { Writes == Last.Version || Last.HadPredecessor ? delete : deleteUnlessOldest },
        };
    }
}
