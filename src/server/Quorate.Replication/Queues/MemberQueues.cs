namespace Quorate.Replication.Queues;

/// <summary>The queues through which a member's callers and its loops exchange work and results.</summary>
internal sealed class MemberQueues
{
    public MemberQueues(bool hasThreads)
    {
        Completions = new CompletionRunner(inline: !hasThreads);
        Waiters = new AppliedIndexWaiters(Completions);
    }

    public Inbox Inbox { get; } = new();

    public ProposalTable Proposals { get; } = new();

    public CommitTimes CommitTimes { get; } = new();

    public AppliedIndexWaiters Waiters { get; }

    public CompletionRunner Completions { get; }
}
