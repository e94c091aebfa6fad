namespace Quorate.Raft.Replication;

/// <summary>A copy of the leader's <see cref="Progress"/> record for one member.</summary>
internal readonly record struct MemberProgress(ulong Match, ulong Next, ProgressState State, bool IsLearner, bool RecentActive);
