using Quorate.Raft.Messages;

namespace Quorate.Replication.Queues;

/// <summary>A configuration change that the applier has processed. If it was refused, the change has the member id 0.</summary>
internal sealed record ConfigurationApplied(ConfChange Change, PendingProposal? Proposal);
