namespace Quorate.Client;

/// <summary>
/// A hash of a member's whole key-value store up to a revision, for comparing members. Members with the same data and the same
/// compaction revision have the same hash.
/// </summary>
public sealed record KeyHash(uint Hash, long Revision, long CompactRevision);
