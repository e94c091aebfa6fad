using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>A copy of the core's state, for status output and tests.</summary>
internal sealed record RaftStatus(ulong Id, HardState HardState, ulong Leader, RaftRole Role, ulong Applied, ulong Transferee,
    Configuration Configuration, IReadOnlyDictionary<ulong, MemberProgress> Progress);
