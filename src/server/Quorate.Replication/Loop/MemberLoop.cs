using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Queues;
using Quorate.Server.Replication;

namespace Quorate.Replication.Loop;

/// <summary>
/// The loop that owns the consensus core. It handles messages, proposals, ticks and acknowledgements, and passes on what must be
/// sent, written and applied. It never waits for a disk or a socket. Other threads only add to its <see cref="Inbox"/> and to
/// its waiting reads; everything else belongs to the loop.
/// </summary>
internal sealed class MemberLoop : Worker
{
    private const int MaxMessagesInStep = 1024;

    private readonly Inbox _inbox;
    private readonly MemberOptions _options;
    private readonly MemberState _state;
    private readonly IPeerTransport _transport;
    private readonly TimeProvider _time;
    private readonly ILoopOwner _owner;
    private readonly RaftNode _node;
    private readonly WalWriter _writer;
    private readonly Applier _applier;
    private readonly ReadIndexBatcher _reads;
    private readonly WaitingCalls _calls;
    private readonly LocalProposals _proposals;
    private readonly ConfigurationChanges _changes;
    private readonly ForwardedProposals _forwarded;
    private readonly Leadership _leadership;
    private readonly EarlyElections _elections;
    private readonly SnapshotSender _snapshots;
    private readonly LogRetention _retention;
    private long _lastTick;
    private long _caughtUp;
    private bool _isStopped;

    public MemberLoop(MemberContext local, RaftNode node, ILoopOwner owner, ReadIndexBatcher reads, WalWriter writer,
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
        _calls = new WaitingCalls(local, node, reads);
        _proposals = new LocalProposals(local, node, owner, _calls);
        _changes = new ConfigurationChanges(local, node, owner, _calls);
        _forwarded = new ForwardedProposals(local, node, _proposals, _changes);
        _leadership = new Leadership(local, node, owner, applier.ReplicatedState.Leases, reads, _proposals.Queue);
        _elections = new EarlyElections(local, node);
        _snapshots = new SnapshotSender(local, node, applier);
        _retention = new LogRetention(local, node, _snapshots, applier.ReplicatedState.Backend);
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
        do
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

            // Reads that arrived during a round that was just answered must not wait for whatever wakes the loop next.
            _reads.Start();
            HandleReady();
            _inbox.AwaitsApplied = _proposals.Queue.HasWaiting
                || _node.LogEntries.Applying < Math.Min(_node.LogEntries.Committed, _node.LogEntries.Durable);
        }
        while (_inbox.HasEvents || !_inbox.Messages.IsEmpty || !_inbox.Proposals.IsEmpty);

        _calls.Release();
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
        for (int count = 0; count < MaxMessagesInStep && _inbox.Messages.TryDequeue(out Message? message); count++)
        {
            if (message.Type == MessageType.Prop)
            {
                _forwarded.Propose(message);
            }
            else if (!_changes.TryTakeRefusal(message) && HasRoomFor(message))
            {
                _node.Step(message);
            }
        }
    }

    /// <summary>
    /// Whether a message fits into memory. A follower acknowledges entries without applying them, so while it installs a large
    /// snapshot, nothing else slows the leader down. The leader repeats what is dropped. Entries are only dropped while the
    /// applier has work that makes room: earlier entries may need later ones to be committed.
    /// </summary>
    private bool HasRoomFor(Message message) => message is not { Type: MessageType.App, Entries.Count: > 0 }
        || (_node.LogEntries.Bytes <= _options.MaxBacklogBytes && !IsBacklogFillingDisk(_node.LogEntries))
        || _node.LogEntries.Applied >= _node.LogEntries.Committed;

    /// <summary>Whether the disk is full, or nearly so while entries wait for an applier that has megabytes to do.</summary>
    private bool IsBacklogFillingDisk(RaftLog log) => _options.Disk is { } disk && (disk.Wait.Reason is not null
        || (disk.IsNearlyFull && log.Applying < Math.Min(log.Settled, log.Durable) && !log.HasCommitted(maxApplying: 6 << 20)));

    private void HandleTicks()
    {
        if (_time.GetElapsedTime(_lastTick) < _options.HeartbeatInterval)
        {
            return;
        }

        // Missed ticks are not repeated: otherwise every pause of the process would start an election.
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

    /// <summary>Publishes a backlog of the applier once it has lasted. A burst of commits causes one for a moment.</summary>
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
            hasSnapshot |= messages[index].Type == MessageType.Snap;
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
            // Queue it before the entries that follow it.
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
        // Later empty entries of a term stand for refused configuration changes.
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
