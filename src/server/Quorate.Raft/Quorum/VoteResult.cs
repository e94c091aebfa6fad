namespace Quorate.Raft.Quorum;

/// <summary>The state of an election.</summary>
internal enum VoteResult
{
    Pending,
    Lost,
    Won,
}
