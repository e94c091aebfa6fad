namespace Quorate.Raft;

/// <summary>
/// The core has neither appended a proposal to its log nor forwarded it to a leader. The proposal can never be committed, so the
/// caller may repeat it.
/// </summary>
internal sealed class ProposalDroppedException() : Exception("raft proposal dropped");
