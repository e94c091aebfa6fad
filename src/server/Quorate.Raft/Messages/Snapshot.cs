namespace Quorate.Raft.Messages;

/// <summary>The state up to an entry: the entry's place in the log, and data that only the host interprets.</summary>
internal sealed record Snapshot(SnapshotMetadata Metadata, ReadOnlyMemory<byte> Data);
