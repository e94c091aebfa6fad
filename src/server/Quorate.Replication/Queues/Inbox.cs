using System.Collections.Concurrent;
using Quorate.Raft;

namespace Quorate.Replication.Queues;

/// <summary>
/// The events, messages and proposals that wait for the member loop. The other loops, the transport and callers reach it only
/// through these queues, so none of them has to know it. Any thread may add to them; only the member loop dequeues.
/// </summary>
internal sealed class Inbox
{
    private const int MaxMessagesWaiting = 16 * 1024;

    private readonly ConcurrentQueue<LoopEvent> _events = new();
    private volatile bool _awaitsApplied;

    /// <summary>The loop that dequeues the events. It is set before any loop starts.</summary>
    public Worker? Reader { get; set; }

    public bool HasEvents => !_events.IsEmpty;

    public ConcurrentQueue<Message> Messages { get; } = new();

    public ConcurrentQueue<PendingProposal> Proposals { get; } = new();

    public WorkQueue<PendingProposal> ConfigurationProposals { get; } = new();

    /// <summary>
    /// Whether committed entries wait until the applier has finished earlier ones, so that the applier has to wake the reader.
    /// </summary>
    public bool AwaitsApplied
    {
        get => _awaitsApplied;
        set => _awaitsApplied = value;
    }

    /// <param name="wake">False if the event can wait for the reader's next step.</param>
    public void Post(LoopEvent loopEvent, bool wake = true)
    {
        _events.Enqueue(loopEvent);
        if (wake)
        {
            Wake();
        }
    }

    /// <summary>Runs an action on the member loop, where it may use the consensus core.</summary>
    public void Call(Action<RaftNode> action) => Post(new LoopEvent(LoopEventKind.Call, 0, action));

    public void Propose(PendingProposal proposal)
    {
        if (proposal.Type == EntryType.Normal)
        {
            Proposals.Enqueue(proposal);
        }
        else
        {
            ConfigurationProposals.Enqueue(proposal);
        }

        Wake();
    }

    /// <summary>Queues a message from a peer. Returns false if the queue is full.</summary>
    public bool Receive(Message message)
    {
        if (Messages.Count >= MaxMessagesWaiting)
        {
            return false;
        }

        Messages.Enqueue(message);
        Wake();
        return true;
    }

    public void Wake() => Reader?.Wake();

    public bool TryDequeue(out LoopEvent next) => _events.TryDequeue(out next);
}
