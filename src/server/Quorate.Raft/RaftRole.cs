using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>The role of a member in the current term.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum RaftRole
{
    Follower = 0,
    Candidate = 1,
    Leader = 2,
    PreCandidate = 3,
}
