namespace Quorate.Raft;

/// <summary>
/// The answer to a <see cref="RaftNode.ReadIndex"/> request: the read may be served once the entry at the index is applied (Raft
/// thesis §6.4).
/// </summary>
internal readonly record struct ReadState(ulong Index, ReadOnlyMemory<byte> Context);
