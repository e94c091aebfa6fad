using System.ComponentModel;

namespace Quorate.Mvcc;

/// <summary>A hash of the key-value history, by which members detect differences between their stores.</summary>
/// <param name="Revision">The current revision of the store at that time.</param>
/// <param name="CompactRevision">The revision of the last compaction when the hash was computed.</param>
/// <param name="HashRevision">The last revision that the hash covers.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct KeyHash(uint Hash, long HashRevision, long CompactRevision, long Revision);
