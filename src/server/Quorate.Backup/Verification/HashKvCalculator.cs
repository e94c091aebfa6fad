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
    /// <summary>
    /// Returns the hash, or null in the two cases in which versions of etcd disagree on it. Both need a compaction: a key was
    /// changed twice in the hashed revision, or no key exists at that revision.
    /// </summary>
    /// <param name="rows">The database's bucket of keys. It must have no rows after the revision that is hashed.</param>
    public static uint? Compute(BoltBucket rows, ClusterHash asked)
    {
        // A row at or before the compaction revision is hashed only if it is the newest row of its key, and no tombstone. Find
        // these rows by walking backwards, where the first row of each key is its newest.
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
