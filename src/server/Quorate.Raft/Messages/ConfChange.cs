namespace Quorate.Raft.Messages;

/// <summary>
/// The change of one member: the payload of an <see cref="EntryType.ConfChange"/> entry. The context is the host's description of
/// the member; the core does not read it.
/// </summary>
internal sealed record ConfChange(ulong Id, ConfChangeType Type, ulong NodeId, ReadOnlyMemory<byte> Context);
