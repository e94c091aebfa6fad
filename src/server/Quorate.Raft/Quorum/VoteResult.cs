namespace Quorate.Raft.Quorum;

/// <summary>The state of an election.</summary>
public enum VoteResult
{
    Pending,
    Lost,
    Won,
}
