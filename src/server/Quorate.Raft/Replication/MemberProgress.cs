using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>A copy of the leader's <see cref="Progress"/> record for one member.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct MemberProgress(ulong Match, ulong Next, ProgressState State, bool IsLearner, bool RecentActive);
