using Quorate.Backup.Archive.Records;
using Quorate.Backup.Restore;
using Quorate.Mvcc.Backing;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Verification;

/// <summary>
/// Computes the hash that a member returns for HashKV (spec 03 §4.5). The given rows may still include some that the member had
/// compacted.
/// </summary>
internal static class HashKvCalculator
{
    /// <summary>Returns null where the versions of etcd do not agree on the hash.</summary>
    /// <param name="rows">The bucket of keys, which ends at the revision of the hash.</param>
    public static uint? Compute(BoltBucket rows, ClusterHash asked)
    {
        // Of the rows up to the compaction, only the present values of keys count.
        var seen = new HashSet<UInt128>();
        var kept = new HashSet<(long Main, long Sub)>();
        bool hasKeys = false;
        BoltCursor cursor = rows.Cursor();
        for (bool more = asked.CompactRevision > 0 && cursor.Last(); more; more = cursor.Previous())
        {
            (long main, long sub, bool isTombstone) = RevisionKey.Decode(cursor.Key);
            bool isNewest = seen.Add(KeyDigest.Of(RowCodec.Decode(cursor.Value).Key));
            if (!isNewest && main == asked.Revision)
            {
                // The key was changed twice in the hashed revision, for which versions of etcd compute different hashes.
                return null;
            }

            hasKeys |= isNewest && !isTombstone;
            if (isNewest && !isTombstone && main <= asked.CompactRevision)
            {
                kept.Add((main, sub));
            }
        }

        uint hash = Crc32C.Update(0, Buckets.Key);
        for (bool more = cursor.First(); more; more = cursor.Next())
        {
            (long main, long sub, _) = RevisionKey.Decode(cursor.Key);
            if (main > asked.CompactRevision || kept.Contains((main, sub)))
            {
                hash = Crc32C.Update(Crc32C.Update(hash, cursor.Key), cursor.Value);
            }
        }

        return hasKeys || asked.CompactRevision <= 0 ? hash : null;
    }
}
