namespace Quorate.Raft;

/// <summary>The role of a member in the current term.</summary>
internal enum RaftRole
{
    Follower = 0,
    Candidate = 1,
    Leader = 2,
    PreCandidate = 3,
}
