using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>The state up to an entry: the entry's place in the log, and data that only the host interprets.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record Snapshot(SnapshotMetadata Metadata, ReadOnlyMemory<byte> Data);
