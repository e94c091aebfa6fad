using Quorate.Fairness;
using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Queues;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Loop;

/// <summary>
/// The loop that owns the consensus core. It handles messages, proposals, ticks and acknowledgements, and passes on what must be
/// sent, written and applied. It never waits for a disk or a socket. Other threads only add to its <see cref="Inbox"/> and to
/// its waiting reads; everything else belongs to the loop.
/// </summary>
/// <remarks>
/// <para>
/// A client's write is acknowledged only when it is durable on a majority and applied here. The order of the steps ensures that.
/// The loop gives new entries to the <see cref="WalWriter"/>, together with the votes and responses that depend on them, and the
/// writer sends those only after its sync. The loop itself sends only messages that promise nothing about this member's disk. The
/// core counts an entry as stored here when the writer has acknowledged it, and releases it for applying when it is both
/// committed and stored here. Only then does the <see cref="Applier"/> get it and answer the client. If a response overtook the
/// sync, a power failure could erase a committed entry. If the applier overtook it, a crash could leave a database that is ahead
/// of the log, and the member could not restart.
/// </para>
/// <para>
/// The writer and the applier each take their work from one queue, which this loop fills in the order of the log. So a received
/// snapshot is recorded in the log before it replaces the database, and is installed before any entry that follows it is applied.
/// </para>
/// </remarks>
internal sealed class MemberLoop : Worker
{
    private const int MaxMessagesInStep = 1024;

    private readonly Inbox _inbox;
    private readonly MemberOptions _options;
    private readonly MemberState _state;
    private readonly IPeerTransport _transport;
    private readonly TimeProvider _time;
    private readonly ILoopCallbacks _owner;
    private readonly RaftNode _node;
    private readonly WalWriter _writer;
    private readonly Applier _applier;
    private readonly ReadIndexBatcher _reads;
    private readonly PendingCallExpiry _calls;
    private readonly LocalProposals _proposals;
    private readonly ConfChangeProposer _changes;
    private readonly ForwardedProposals _forwarded;
    private readonly LeadershipTracker _leadership;
    private readonly EarlyElections _elections;
    private readonly SnapshotSender _snapshots;
    private readonly MemoryLogRetention _retention;
    private readonly FollowerBacklogLimit _backlog;
    private long _lastTick;
    private long _caughtUp;
    private bool _isStopped;

    public MemberLoop(MemberContext local, RaftNode node, ILoopCallbacks owner, ReadIndexBatcher reads, WalWriter writer,
        Applier applier)
        : base("member")
    {
        _inbox = local.Inbox;
        _options = local.Options;
        _state = local.State;
        _transport = local.Transport;
        _time = _options.Time;
        _owner = owner;
        _node = node;
        _writer = writer;
        _applier = applier;
        _reads = reads;
        _calls = new PendingCallExpiry(local, node, reads);
        _proposals = new LocalProposals(local, node, owner, _calls);
        _changes = new ConfChangeProposer(local, node, owner, _calls);
        _forwarded = new ForwardedProposals(local, node, _proposals, _changes);
        _leadership = new LeadershipTracker(local, node, owner, applier.ReplicatedState.Leases, reads, _proposals.Queue);
        _elections = new EarlyElections(local, node);
        _snapshots = new SnapshotSender(local, node, applier);
        _retention = new MemoryLogRetention(local, node, _snapshots, applier.ReplicatedState.Backend);
        _backlog = new FollowerBacklogLimit(local, node.LogEntries);
        _inbox.Reader = this;
        _lastTick = _caughtUp = _time.GetTimestamp();
        _state.Term = node.Term;
        _state.Committed = node.LogEntries.Committed;
        node.SnapshotSource = _snapshots.Describe;
        node.MaySendSnapshot = _snapshots.MaySend;
        node.ConfChangeRefusal = _changes.Check;
    }

    /// <summary>The core. Tests and the simulator read it between two steps of a member without threads.</summary>
    public RaftNode Node => _node;

    protected override bool IsShort => true;

    protected override TimeSpan DueIn => Left(_options.HeartbeatInterval - _time.GetElapsedTime(_lastTick));

    protected override void Work()
    {
        while (true)
        {
            BeginStep();
            HandleEvents();
            HandleMessages();
            _elections.ReportStoppedLeader();
            _forwarded.ProposeHeld();
            HandleTicks();
            _elections.CampaignIfOnlyVoter();
            _elections.CampaignIfFirst();
            _proposals.Propose();
            _changes.ProposeNext();
            _reads.Start();
            HandleReady();

            // HandleReady may have delivered the answer to a ReadIndex request. Start the next request now, or the reads that
            // arrived in the meantime would wait until something else wakes the loop.
            _reads.Start();
            HandleReady();
            _inbox.AwaitsApplied = _proposals.Queue.HasWaiting
                || _node.LogEntries.Applying < Math.Min(_node.LogEntries.Committed, _node.LogEntries.Durable);
            _calls.Release();
            if (!_inbox.HasEvents && !_inbox.HasMessages && _inbox.Proposals.IsEmpty)
            {
                return;
            }

            DeferredActionBatch.Flush();
        }
    }

    private void HandleEvents()
    {
        while (_inbox.TryDequeue(out LoopEvent next))
        {
            switch (next.Kind)
            {
                case LoopEventKind.Appended:
                    HandleAppended((Append)next.Payload!);
                    break;
                case LoopEventKind.Applied:
                    HandleApplied(next.Number, next.Payload as AppliedBatch);
                    break;
                case LoopEventKind.ConfigurationApplied:
                    _changes.ApplyToRaftNode((ConfigurationApplied)next.Payload!);
                    _leadership.NoteConfiguration();
                    break;
                case LoopEventKind.LeaderEntryApplied:
                    HandleLeaderEntry(next.Number);
                    break;
                case LoopEventKind.RemovalApplied when next.Number == _node.Id:
                    _owner.HandleRemoval();
                    break;
                case LoopEventKind.VersionApplied:
                    _owner.HandleClusterVersion();
                    break;
                case LoopEventKind.QuotaExceeded:
                    _owner.RaiseNoSpace();
                    break;
                case LoopEventKind.SnapshotSaved:
                    _writer.Record((SnapshotMetadata)next.Payload!);
                    break;
                case LoopEventKind.Unreachable:
                    _node.ReportUnreachable(next.Number);
                    break;
                case LoopEventKind.Stopped:
                    _elections.NoteStopped(next.Number);
                    break;
                case LoopEventKind.SnapshotSent:
                    _snapshots.End(next.Number, failed: false);
                    break;
                case LoopEventKind.SnapshotFailed:
                    _snapshots.End(next.Number, failed: true);
                    break;
                case LoopEventKind.Call:
                    ((Action<RaftNode>)next.Payload!)(_node);
                    break;
            }
        }
    }

    private void HandleMessages()
    {
        for (int count = 0; count < MaxMessagesInStep && _inbox.TryDequeueMessage() is { } message; count++)
        {
            if (message.Type == MessageType.Prop)
            {
                _forwarded.Propose(message);
            }
            else if (!_changes.TryTakeRefusal(message) && _backlog.Admits(message))
            {
                _node.Step(message);
            }
        }
    }

    private void HandleTicks()
    {
        if (_time.GetElapsedTime(_lastTick) < _options.HeartbeatInterval)
        {
            return;
        }

        // Tick only once, however many intervals have passed. If missed ticks were made up for, a long pause of the process would
        // use up the election timeout at once, and start an election.
        _lastTick = _time.GetTimestamp();
        _node.Tick();
        _reads.Retry(now: false);
        _proposals.ReportUnapplied();
        _calls.Expire();
        _proposals.Queue.Tick(_node.LogEntries.Applied, _node.LogEntries.LastIndex);
        MeasureBacklog();
        _retention.Tick(_lastTick);
        _writer.DiskCheck?.Tick();
        _writer.WakeIfWaiting();
        _owner.HandleTick(_node);
    }

    /// <summary>
    /// Publishes the number of committed entries that are not applied, if it has exceeded <see cref="MemberState.MaxBacklog"/>
    /// for an election timeout, and 0 if not. New requests are refused while that lasts. The delay is there because any burst of
    /// commits causes a backlog for a moment.
    /// </summary>
    private void MeasureBacklog()
    {
        ulong backlog = _node.LogEntries.Committed - _node.LogEntries.Applied;
        _caughtUp = backlog <= MemberState.MaxBacklog ? _lastTick : _caughtUp;
        _state.LastingBacklog = _time.GetElapsedTime(_caughtUp) >= _options.ElectionTimeout ? backlog : 0;
    }

    private void HandleReady()
    {
        while (_node.HasReady)
        {
            Ready ready = _node.DequeueReady();
            if (ready.SoftStateChanged)
            {
                _leadership.HandleRoleChange();
            }

            _state.Term = _node.Term;
            _state.Committed = _node.LogEntries.Committed;
            if (ready.Messages.Count > 0)
            {
                Send(ready.Messages);
            }

            if (ready.Append is { } append)
            {
                _writer.Enqueue(append);
            }

            _proposals.NoteCommitted();
            if (ready.Committed.Count > 0)
            {
                Require(ready.Committed[^1].Index <= _node.LogEntries.Durable, "an entry would be applied before it is durable");
                _applier.Enqueue(ready.Committed);
            }

            foreach (ReadState read in ready.ReadStates)
            {
                _reads.Answer(read);
            }
        }
    }

    private void Send(IReadOnlyList<Message> messages)
    {
        bool hasSnapshot = false;
        for (int index = 0; index < messages.Count; index++)
        {
            MessageType type = messages[index].Type;
            Require(type is not (MessageType.Vote or MessageType.VoteResp or MessageType.AppResp),
                $"Msg{type} would be sent without waiting for the disk");
            hasSnapshot |= type == MessageType.Snap;
        }

        if (_state.Leads)
        {
            _leadership.Heartbeats.NoteSent(messages);
        }

        if (!hasSnapshot)
        {
            _transport.Send(messages);
            return;
        }

        _transport.Send([.. messages.Where(message => message.Type != MessageType.Snap)]);
        foreach (Message message in messages.Where(message => message.Type == MessageType.Snap))
        {
            _snapshots.Begin(message);
        }
    }

    private void HandleAppended(Append append)
    {
        _node.Appended(append);
        if (append.Snapshot is { } snapshot)
        {
            // The core now releases the entries that follow the snapshot, so the snapshot must enter the applier's queue first.
            _applier.Install(snapshot);
            _proposals.ForbidRepeats();
        }
    }

    private void HandleApplied(ulong index, AppliedBatch? batch)
    {
        if (batch is not null)
        {
            _proposals.Queue.Applied(batch);
        }

        if (index > _node.LogEntries.Applied)
        {
            _node.Applied(index);
            _leadership.UpdateCanReadLocally();
        }

        _changes.FinishApplied();
        _retention.Compact();
    }

    private void HandleLeaderEntry(ulong term)
    {
        // The applier reports every empty entry, but only the first of a term marks a new leader. Later ones stand in for
        // configuration changes that this leader has refused.
        if (_calls.NoteLeaderEntry(term))
        {
            _reads.Retry(now: true);
            _proposals.RepeatLost(term);
            _leadership.HandleLeaderEntry(term);
        }

        _changes.ProposeAgain();
    }

    /// <summary>Ends all waiting calls with an error, after the loop has ended.</summary>
    public void Abandon()
    {
        if (_isStopped)
        {
            return;
        }

        _isStopped = true;
        _changes.FinishApplied();
        _calls.FailAll();
    }
}
