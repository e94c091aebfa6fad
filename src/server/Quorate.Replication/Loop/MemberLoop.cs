using System.Collections.Concurrent;
using Quorate.Protocol;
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
internal sealed partial class MemberLoop : Worker
{
    private const int MaxMessagesInStep = 1024;
    private const int MaxEntriesInProposal = 4096;
    private const int MaxForwardedBytes = 512 * 1024;
    private const int MaxProposedBytes = 16 * 1024 * 1024;

    private readonly ConcurrentQueue<PendingProposal> _proposals;
    private readonly ProposalQueue _waiting;
    private readonly WorkQueue<PendingProposal> _configurationProposals;
    private readonly ConcurrentQueue<Message> _messages;
    private readonly Inbox _inbox;
    private readonly ILoopOwner _owner;
    private readonly List<Entry> _batch = [];
    private readonly List<PendingCall> _finished = [];
    private readonly List<PendingProposal> _configurationsApplied = [];
    private readonly RaftNode _node;
    private readonly ReadIndexBatcher _reads;
    private readonly WalWriter _writer;
    private readonly Applier _applier;
    private readonly SnapshotSender _snapshots;
    private readonly LogRetention _retention;
    private readonly MemberContext _local;
    private readonly MemberOptions _options;
    private readonly MemberState _state;
    private readonly IPeerTransport _transport;
    private readonly ProposalTable _table;
    private readonly Completions _completions;
    private readonly MemberLog _log;
    private readonly TimeProvider _time;
    private bool _isStopped;

    public MemberLoop(MemberContext local, RaftNode node, ILoopOwner owner, ReadIndexBatcher reads, WalWriter writer,
        Applier applier)
        : base("member")
    {
        _local = local;
        _node = node;
        _owner = owner;
        _reads = reads;
        _writer = writer;
        _applier = applier;
        _lessor = applier.ReplicatedState.Leases;
        _snapshots = new SnapshotSender(local, node, applier);
        _retention = new LogRetention(local, node, _snapshots, applier.ReplicatedState.Backend);
        _inbox = local.Inbox;
        _inbox.Reader = this;
        _messages = _inbox.Messages;
        _proposals = _inbox.Proposals;
        _waiting = new ProposalQueue(local.Options, MayPropose);
        _configurationProposals = _inbox.ConfigurationProposals;
        _table = local.Queues.Proposals;
        _waiters = local.Queues.Waiters;
        _completions = local.Queues.Completions;
        _options = local.Options;
        _state = local.State;
        _transport = local.Transport;
        _log = local.Log;
        _time = _options.Time;
        _lastTick = _caughtUp = _time.GetTimestamp();
        _isNewCluster = !local.IsRestart && !_options.JoinsExisting;
        _state.Term = node.Term;
        _state.Committed = node.LogEntries.Committed;
        node.SnapshotSource = _snapshots.Describe;
        node.MaySendSnapshot = _snapshots.MaySend;
        node.ConfChangeRefusal = change => owner.CheckChange(node, change)?.Message;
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
            ReportStoppedLeader();
            ProposeHeld();
            HandleTicks();
            CampaignIfOnlyVoter();
            CampaignIfFirst();
            HandleProposals();
            ProposeConfiguration();
            _reads.Start();
            HandleReady();

            // Reads that arrived during a round that was just answered must not wait for whatever wakes the loop next.
            _reads.Start();
            HandleReady();
            _inbox.AwaitsApplied = _waiting.HasWaiting
                || _node.LogEntries.Applying < Math.Min(_node.LogEntries.Committed, _node.LogEntries.Durable);
        }
        while (_inbox.HasEvents || !_messages.IsEmpty || !_proposals.IsEmpty);

        _completions.Release(_finished);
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
                    HandleConfiguration((ConfigurationApplied)next.Payload!);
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
                case LoopEventKind.Stopped when next.Number == _node.Leader:
                    _stoppedLeader = next.Number;
                    break;
                case LoopEventKind.SnapshotSent:
                    _snapshots.End(next.Number, failed: false);
                    break;
                case LoopEventKind.SnapshotFailed:
                    _snapshots.End(next.Number, failed: true);
                    break;
                case LoopEventKind.Transfer:
                    _node.TransferLeadership(next.Number);
                    break;
                case LoopEventKind.Call:
                    ((Action<RaftNode>)next.Payload!)(_node);
                    break;
            }
        }
    }

    private void HandleMessages()
    {
        for (int count = 0; count < MaxMessagesInStep && _messages.TryDequeue(out Message? message); count++)
        {
            if (message.Type == MessageType.Prop ? !TryHold(message) : HasRoomFor(message))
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
        || _node.LogEntries.Bytes <= _options.MaxBacklogBytes || _node.LogEntries.Applied >= _node.LogEntries.Committed;

    /// <summary>
    /// Whether the core accepts proposals and there is room for them: a leader keeps everything in memory that it has proposed
    /// and not applied. A newcomer proposes nothing, so that it cannot publish itself.
    /// </summary>
    private bool TakesProposals => _node.TakesProposals && !_owner.IsNewcomer
        && (_node.Role != RaftRole.Leader || _node.UncommittedSize < (ulong)_options.MaxEntryBytes / 2);

    /// <summary>
    /// Proposes the requests whose turn it is, in as few appends as possible. Without a leader they keep waiting (spec 04 §11).
    /// </summary>
    private void HandleProposals()
    {
        for (int count = 0; count < MaxEntriesInProposal && _proposals.TryDequeue(out PendingProposal? arrived); count++)
        {
            _waiting.Add(arrived);
        }

        _waiting.Room = _state.BatchRoom;
        while (!_waiting.IsEmpty && TakesProposals)
        {
            long bytes = 0, most = _node.Role == RaftRole.Leader ? MaxProposedBytes : MaxForwardedBytes;
            long now = _time.GetTimestamp();
            bool isBoundToTerm = CanBindToTerm;
            while (_batch.Count < MaxEntriesInProposal && bytes < most && _waiting.Take(now) is { } next)
            {
                next.WasProposed = true;
                next.ProposedInTerm = _node.Term;
                next.IsBoundToTerm = isBoundToTerm;
                bytes += next.Data.Length;
                _batch.Add(new Entry(0, 0, EntryType.Normal, next.Data));
            }

            // If the core drops a batch, none of it can be committed. The callers get an error when their time limit ends.
            bool isProposed = _batch.Count > 0 && _node.TryPropose(_batch.ToArray(), isBoundToTerm);
            _batch.Clear();
            if (!isProposed)
            {
                return;
            }
        }
    }

    /// <summary>Whether a proposal may go to the core now. If not, its call is ended.</summary>
    private bool MayPropose(PendingProposal proposal)
    {
        if (proposal.OnlyInTerm != 0 && (_node.Role != RaftRole.Leader || _node.Term != proposal.OnlyInTerm))
        {
            Fail(proposal, EtcdErrors.LeaderChanged);
        }
        else if (!proposal.IsFinished && proposal.IsCancelled)
        {
            Fail(proposal, new OperationCanceledException(proposal.Cancellation));
        }

        return !proposal.IsFinished;
    }

    private void Fail(PendingProposal proposal, Exception error)
    {
        if (_table.Remove(proposal) && proposal.TryFinish(null, error))
        {
            _finished.Add(proposal);
        }
    }

    private void HandleReady()
    {
        while (_node.HasReady)
        {
            Ready ready = _node.DequeueReady();
            if (ready.SoftStateChanged)
            {
                HandleRoleChange();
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
            WarnOfLateHeartbeats(messages);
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
            ForbidRepeats();
        }
    }

    private void HandleApplied(ulong index, AppliedBatch? batch)
    {
        if (batch is not null)
        {
            _waiting.Applied(batch);
        }

        if (index > _node.LogEntries.Applied)
        {
            _node.Applied(index);
            UpdateCanReadLocally();
        }

        foreach (PendingProposal proposal in _configurationsApplied)
        {
            _finished.Add(proposal);
        }

        _configurationsApplied.Clear();
        _retention.Compact();
    }

    private void HandleConfiguration(ConfigurationApplied applied)
    {
        _node.ApplyConfChange(applied.Change);
        if (applied.Proposal is { } proposal)
        {
            // The caller may continue only when the core accepts the next change.
            _configurationsApplied.Add(proposal);
        }

        NoteConfiguration();
    }

    /// <summary>Ends all waiting calls with an error, after the loop has ended.</summary>
    public void Abandon()
    {
        if (_isStopped)
        {
            return;
        }

        _isStopped = true;
        foreach (PendingProposal proposal in _table.All)
        {
            Fail(proposal, EtcdErrors.ServerStopped);
        }

        _finished.AddRange(_configurationsApplied);
        _reads.Fail(() => EtcdErrors.ServerStopped, _finished);
        _waiters.Expire(_ => EtcdErrors.ServerStopped, _finished);
        _completions.Release(_finished);
    }
}
