namespace Quorate.Mvcc;

/// <summary>A hash of the key-value history, by which members detect differences between their stores.</summary>
/// <param name="Revision">
/// The store's current revision when the hash was requested; 0 in the hashes that compactions compute and keep.
/// </param>
/// <param name="CompactRevision">
/// The revision of the last compaction when the hash was computed; -1 if there was none. In the hash that a compaction computes,
/// it is the revision of the compaction before that one.
/// </param>
/// <param name="HashRevision">The last revision that the hash covers.</param>
internal readonly record struct KeyHash(uint Hash, long HashRevision, long CompactRevision, long Revision);
