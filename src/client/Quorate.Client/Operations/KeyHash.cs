namespace Quorate.Client;

/// <summary>A hash of the keys at a revision. Members with the same data and the same compaction have the same hash.</summary>
public sealed record KeyHash(uint Hash, long Revision, long CompactRevision);
