using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Archive;

/// <summary>
/// Maintains a fingerprint of a cluster's state: digests of the keys that were changed last, and the number of all keys. A
/// cluster that was restored or created anew may have the same id, addresses and revision as the one that a backup followed, but
/// is very unlikely to have the same sample at that revision.
/// </summary>
internal static class ClusterFingerprint
{
    public const int Size = 16;

    /// <summary>Keys above this length in bytes are never sampled, because the sample is stored again in every segment.</summary>
    private const int LongestKey = 4096;

    /// <param name="pair">Null for a key that does not exist.</param>
    public static ByteString Digest(KeyValue? pair) =>
        pair is null ? ByteString.Empty : ByteString.CopyFrom(SHA256.HashData(pair.ToByteArray()), 0, sizeof(long));

    /// <summary>Returns a new sample for the state after further changes, which must be given oldest first.</summary>
    public static Sample After(Sample before, IReadOnlyList<Event> changes)
    {
        var after = new Sample();
        long added = 0;
        for (int index = changes.Count - 1; index >= 0; index--)
        {
            KeyValue pair = changes[index].Kv;
            bool isDelete = changes[index].Type == Event.Types.EventType.Delete;
            added += isDelete ? -1 : Convert.ToInt64(pair.Version == 1);
            AddOlder(after, pair.Key, isDelete ? null : pair);
        }

        if (before.HasCount)
        {
            after.Count = before.Count + added;
        }

        Fill(after, before);
        return after;
    }

    /// <summary>
    /// Adds a change that is older than all others of a sample. It is skipped if the sample is full or already has the key, or if
    /// the key is empty or too long.
    /// </summary>
    /// <param name="pair">The key with its new value; null for a deletion.</param>
    public static void AddOlder(Sample sample, ByteString key, KeyValue? pair)
    {
        if (Takes(sample, key))
        {
            sample.Keys.Add(new SampledKey { Key = key, Digest = Digest(pair) });
        }
    }

    /// <summary>
    /// Fills the free places of a sample with keys from an earlier sample. Unless the sample is full, it must already contain
    /// every key that was changed since the earlier one. A changed key that it lacked would be added with an outdated digest.
    /// </summary>
    public static void Fill(Sample sample, Sample earlier)
    {
        foreach (SampledKey key in earlier.Keys.Where(key => Takes(sample, key.Key)))
        {
            sample.Keys.Add(key);
        }
    }

    private static bool Takes(Sample sample, ByteString key) =>
        sample.Keys.Count < Size && key.Length is > 0 and <= LongestKey && sample.Keys.All(other => other.Key != key);
}
