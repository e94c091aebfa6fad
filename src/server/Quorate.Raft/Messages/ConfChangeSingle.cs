namespace Quorate.Raft.Messages;

/// <summary>One element of a <see cref="ConfChangeV2"/>.</summary>
internal readonly record struct ConfChangeSingle(ConfChangeType Type, ulong NodeId);
