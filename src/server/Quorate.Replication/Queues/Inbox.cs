using System.Collections.Concurrent;
using Quorate.Raft;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Queues;

/// <summary>
/// The events, messages and proposals that wait for the member loop. The other loops, the transport and callers reach the member
/// loop through these queues, so they need no reference to it. Any thread may add to the queues; only the member loop dequeues.
/// </summary>
internal sealed class Inbox
{
    private const int MaxMessagesWaiting = 16 * 1024;

    private readonly ConcurrentQueue<LoopEvent> _events = new();
    private readonly ConcurrentQueue<Message> _messages = new();
    private long _entryBytes;
    private bool _awaitsApplied;

    /// <summary>The loop that dequeues the events. It is set before any loop starts.</summary>
    public Worker? Reader { get; set; }

    public bool HasEvents => !_events.IsEmpty;

    public bool HasMessages => !_messages.IsEmpty;

    /// <summary>Returns the limit on the log entries in waiting messages, in bytes. One message may pass the limit.</summary>
    public Func<long> MaxEntryBytes { get; set; } = () => long.MaxValue;

    public ConcurrentQueue<PendingProposal> Proposals { get; } = new();

    public PeekableQueue<PendingProposal> ConfigurationProposals { get; } = new();

    /// <summary>
    /// Whether the member loop holds back entries or proposals until the applier has finished earlier ones. The applier must then
    /// wake the loop when it reports progress. The loop checks for events after it has set this, so no report is missed.
    /// </summary>
    public bool AwaitsApplied
    {
        get => Volatile.Read(ref _awaitsApplied);
        set => Interlocked.Exchange(ref _awaitsApplied, value);
    }

    /// <param name="wake">False if the event can wait until the member loop runs for another reason.</param>
    public void Post(LoopEvent loopEvent, bool wake = true)
    {
        _events.Enqueue(loopEvent);
        if (wake)
        {
            Wake();
        }
    }

    /// <summary>
    /// Reports that the log is applied up to an index, and wakes the member loop if the report is urgent or
    /// <c>AwaitsApplied</c> is set.
    /// </summary>
    public void PostApplied(ulong index, AppliedBatch batch, bool isUrgent)
    {
        _events.Enqueue(new LoopEvent(LoopEventKind.Applied, index, batch));

        // This thread queues the event and then reads AwaitsApplied; the member loop sets AwaitsApplied and then reads the queue.
        // With a full fence on both sides, at least one of them sees the other's write. Without it, the loop could sleep until
        // its next tick although the event is there.
        Interlocked.MemoryBarrier();
        if (isUrgent || AwaitsApplied)
        {
            Wake();
        }
    }

    /// <summary>
    /// Runs an action on the member loop, which is the only place where the <c>RaftNode</c> may be used.
    /// </summary>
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

    /// <summary>
    /// Queues a message from a peer. Returns false if the queue is full. A peer sends as much as its own memory allows, which may
    /// be far more than this member has. Only writes are limited by size, so that heartbeats, votes and reads still pass.
    /// </summary>
    public bool Receive(Message message)
    {
        long bytes = message.CountEntryBytes(), waiting = Volatile.Read(ref _entryBytes);
        bool carriesWrites = bytes > 0 && message.Type is MessageType.App or MessageType.Prop;
        if (_messages.Count >= MaxMessagesWaiting || (carriesWrites && waiting > 0 && waiting >= MaxEntryBytes()))
        {
            return false;
        }

        Interlocked.Add(ref _entryBytes, bytes);
        _messages.Enqueue(message);
        Wake();
        return true;
    }

    /// <summary>Removes and returns the oldest message; null if there is none.</summary>
    public Message? TryDequeueMessage()
    {
        if (_messages.TryDequeue(out Message? message))
        {
            Interlocked.Add(ref _entryBytes, -message.CountEntryBytes());
        }

        return message;
    }

    public void Wake() => Reader?.Wake();

    public bool TryDequeue(out LoopEvent next) => _events.TryDequeue(out next);
}
