using System.ComponentModel;
using Quorate.Raft.Quorum;

namespace Quorate.Raft;

/// <summary>A copy of the core's state, for status output and tests.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record RaftStatus(ulong Id, HardState HardState, ulong Leader, RaftRole Role, ulong Applied, ulong Transferee,
    Configuration Configuration, IReadOnlyDictionary<ulong, MemberProgress> Progress);
