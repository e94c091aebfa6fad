using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>One element of a <see cref="ConfChangeV2"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct ConfChangeSingle(ConfChangeType Type, ulong NodeId);
