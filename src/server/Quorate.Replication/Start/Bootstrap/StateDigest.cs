using System.Buffers.Binary;
using System.Security.Cryptography;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.Wire;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Computes a digest of the state that clients see in a database: the current revision, the keys that exist at it, leases, users
/// and roles. It leaves out what differs between files of one state: the layout, the consistent index, the remaining time of
/// leases, and old revisions, of which a compaction may have removed any part.
/// </summary>
internal static class StateDigest
{
    /// <summary>One pass over the rows of the key bucket remembers at most this many keys, in about 100 MB.</summary>
    private const int KeysInPass = 4_000_000;

    private const byte KeyTag = 0x0a;

    /// <param name="options">
    /// Further bytes to include in the digest: the options of the restore, which distinguish two restores of the same state.
    /// </param>
    public static byte[] Of(Backend backend, ReadOnlySpan<byte> options, int keysInPass = KeysInPass)
    {
        using BoltReadTransaction transaction = backend.BeginCopy();
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Add(hash, options);
        Add(hash, MetaKeys.Encode((ulong)CurrentRevision(backend, transaction)));
        Span<byte> sum = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(sum, SumOfKeys(transaction, mask: 0, part: 0, keysInPass));
        Add(hash, sum);
        Add(hash, backend.ReadAll(Buckets.Auth).Any(IsEnabled) ? "enabled"u8 : "disabled"u8);
        foreach (byte[] bucket in (byte[][])[Buckets.Lease, Buckets.AuthUsers, Buckets.AuthRoles])
        {
            Add(hash, bucket);
            BoltCursor cursor = transaction.Bucket(bucket)!.Cursor();
            for (bool hasRow = cursor.First(); hasRow; hasRow = cursor.Next())
            {
                Add(hash, cursor.Key);
                Add(hash, bucket == Buckets.Lease ? [] : cursor.Value);
            }
        }

        return hash.GetHashAndReset();
    }

    private static bool IsEnabled((byte[] Key, byte[] Value) row) =>
        row.Key.AsSpan().SequenceEqual("authEnabled"u8) && row.Value is [1];

    /// <summary>
    /// Returns the current revision of the store. The last row does not always have it, because a compaction removes that row if
    /// it is a deletion. So the revisions of compactions are considered too.
    /// </summary>
    public static long CurrentRevision(Backend backend, BoltReadTransaction transaction)
    {
        byte[][] revisions =
        [
            transaction.Bucket(Buckets.Key)?.Cursor() is { } cursor && cursor.Last() ? cursor.Key.ToArray() : [],
            backend.ReadMeta(MetaKeys.ScheduledCompaction),
            backend.ReadMeta(MetaKeys.FinishedCompaction),
        ];
        return revisions.Where(key => key.Length > 0).Select(key => RevisionKey.Decode(key).Main).Append(1).Max();
    }

    /// <summary>
    /// Adds up the hashes of the newest row of each existing key whose fingerprint, masked with <paramref name="mask"/>, equals
    /// <paramref name="part"/>. If there are too many such keys to remember, it splits them by one more bit and makes two passes.
    /// The sum is the same however the keys are split.
    /// </summary>
    private static UInt128 SumOfKeys(BoltReadTransaction transaction, ulong mask, ulong part, int keysInPass)
    {
        UInt128 sum = 0;
        var seen = new HashSet<ulong>();
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        Span<byte> digest = stackalloc byte[SHA256.HashSizeInBytes];
        BoltCursor cursor = transaction.Bucket(Buckets.Key)!.Cursor();
        for (bool hasRow = cursor.Last(); hasRow; hasRow = cursor.Previous())
        {
            ReadOnlySpan<byte> key = KeyOf(cursor.Value);
            ulong id = Fingerprint(key);
            if (key.IsEmpty || (id & mask) != part || !seen.Add(id))
            {
                continue;
            }

            if (seen.Count > keysInPass)
            {
                seen.Clear();
                seen.TrimExcess();
                ulong bit = mask + 1;
                return SumOfKeys(transaction, mask | bit, part, keysInPass)
                    + SumOfKeys(transaction, mask | bit, part | bit, keysInPass);
            }

            if (!RevisionKey.Decode(cursor.Key).IsTombstone)
            {
                hash.AppendData(cursor.Value);
                hash.GetHashAndReset(digest);
                sum += BinaryPrimitives.ReadUInt128BigEndian(digest);
            }
        }

        return sum;
    }

    /// <summary>
    /// Returns the key of an encoded KeyValue, which is its first field. The result is empty for the placeholder row with which a
    /// restore bumps the revision.
    /// </summary>
    private static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> row)
    {
        const int MaxPrefix = 6;
        int position = 1;
        if (row is not [KeyTag, ..] || !Varint.TryRead(row, ref position, out ulong length) || position > MaxPrefix)
        {
            return [];
        }

        return row.Slice(position, (int)Math.Min(length, (ulong)(row.Length - position)));
    }

    /// <summary>
    /// Hashes a key with FNV-1a. The high half is folded into the low one, because <see cref="SumOfKeys"/> splits the keys by the
    /// low bits.
    /// </summary>
    private static ulong Fingerprint(ReadOnlySpan<byte> key)
    {
        ulong hash = 0xcbf29ce484222325;
        foreach (byte next in key)
        {
            hash = (hash ^ next) * 0x100000001b3;
        }

        return hash ^ (hash >> 32);
    }

    private static void Add(IncrementalHash hash, ReadOnlySpan<byte> field)
    {
        hash.AppendData(MetaKeys.Encode((ulong)field.Length));
        hash.AppendData(field);
    }
}
