using System.ComponentModel;

namespace Quorate.Raft.Quorum;

/// <summary>The state of an election.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum VoteResult
{
    Pending,
    Lost,
    Won,
}
