using System.Collections.Concurrent;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Applying;
using Quorate.Replication.Queues;
using Quorate.Server.Replication;

namespace Quorate.Replication.Loop;

/// <summary>
/// The loop that owns the consensus core. It handles messages, proposals, ticks and acknowledgements, and passes on what must be
/// sent, written and applied. It never waits for a disk or a socket. Other threads only add to its concurrent queues and wake it;
/// everything else belongs to the loop.
/// </summary>
internal sealed partial class MemberLoop : Worker
{
    private const int MaxMessagesWaiting = 16 * 1024;
    private const int MaxMessagesInStep = 1024;
    private const int MaxEntriesInProposal = 4096;
    private const int MaxForwardedBytes = 512 * 1024;
    private const int MaxProposedBytes = 16 * 1024 * 1024;

    private readonly ConcurrentQueue<PendingProposal> _proposals = new();
    private readonly WorkQueue<PendingProposal> _configurationProposals = new();
    private readonly ConcurrentQueue<Message> _messages = new();
    private readonly Inbox _inbox;
    private readonly ILoopOwner _owner;
    private readonly List<Entry> _batch = [];
    private readonly List<PendingCall> _finished = [];
    private readonly List<PendingProposal> _configurationsApplied = [];
    private readonly RaftNode _node;
    private readonly MemberOptions _options;
    private readonly MemberState _state;
    private readonly IPeerTransport _transport;
    private readonly ProposalTable _table;
    private readonly Completions _completions;
    private readonly MemberLog _log;
    private readonly TimeProvider _time;
    private bool _isStopped;

    public MemberLoop(ILoopOwner owner, Inbox inbox, RaftNode node, MemberOptions options, MemberState state,
        IPeerTransport transport, ProposalTable table, ReadIndexBatcher reads, AppliedWaiters waiters, Completions completions,
        Lessor lessor, MemberLog log)
        : base("member")
    {
        _owner = owner;
        _inbox = inbox;
        inbox.Reader = this;
        _node = node;
        _options = options;
        _state = state;
        _transport = transport;
        _table = table;
        Reads = reads;
        _waiters = waiters;
        _completions = completions;
        _lessor = lessor;
        _log = log;
        _time = options.Time;
        _lastTick = _time.GetTimestamp();
        node.SnapshotSource = DescribeSnapshot;
        node.MaySendSnapshot = MaySendSnapshot;
        node.ConfChangeRefusal = change => owner.CheckChange(change)?.Message;
    }

    public ReadIndexBatcher Reads { get; }

    /// <summary>The core. Tests and the simulator read it between two steps of a member without threads.</summary>
    public RaftNode Node => _node;

    public required WalWriter Writer { get; init; }

    public required Applier Applier { get; init; }

    /// <summary>Whether this is the first start of one of a cluster's initial members, and no leader is known yet.</summary>
    public bool IsNewCluster { get; set; }

    public int ProposalsWaiting => _proposals.Count;

    public void Propose(PendingProposal proposal)
    {
        if (proposal.Type == EntryType.Normal)
        {
            _proposals.Enqueue(proposal);
        }
        else
        {
            _configurationProposals.Enqueue(proposal);
        }

        Wake();
    }

    /// <summary>Queues a message from a peer. Returns false if the queue is full.</summary>
    public bool Receive(Message message)
    {
        if (_messages.Count >= MaxMessagesWaiting)
        {
            return false;
        }

        _messages.Enqueue(message);
        Wake();
        return true;
    }

    protected override bool IsShort => true;

    protected override TimeSpan DueIn => Left(_options.HeartbeatInterval - _time.GetElapsedTime(_lastTick));

    protected override void Work()
    {
        do
        {
            BeginStep();
            HandleEvents();
            HandleMessages();
            ProposeHeld();
            HandleTicks();
            CampaignIfOnlyVoter();
            CampaignIfFirst();
            HandleProposals();
            ProposeConfiguration();
            Reads.Start();
            HandleReady();
            _inbox.AwaitsApplied = _node.LogEntries.Applying < Math.Min(_node.LogEntries.Committed, _node.LogEntries.Durable);
        }
        while (!_inbox.IsEmpty || !_messages.IsEmpty);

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
                    HandleApplied(next.Number);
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
                    Writer.Record((SnapshotMetadata)next.Payload!);
                    break;
                case LoopEventKind.Unreachable:
                    _node.ReportUnreachable(next.Number);
                    break;
                case LoopEventKind.SnapshotSent:
                    EndSnapshot(next.Number, failed: false);
                    break;
                case LoopEventKind.SnapshotFailed:
                    EndSnapshot(next.Number, failed: true);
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
    /// Proposes all waiting requests in as few appends as possible. Without a leader they keep waiting (spec 04 §11).
    /// </summary>
    private void HandleProposals()
    {
        while (!_proposals.IsEmpty && TakesProposals)
        {
            _batch.Clear();
            bool leads = _node.Role == RaftRole.Leader;
            long bytes = 0, most = leads ? MaxProposedBytes : MaxForwardedBytes;
            int taken = 0;
            while (_batch.Count < MaxEntriesInProposal && bytes < most && _proposals.TryDequeue(out PendingProposal? next))
            {
                taken++;
                if (next.OnlyInTerm != 0 && (!leads || _node.Term != next.OnlyInTerm))
                {
                    if (_table.Remove(next) && next.TryFinish(null, EtcdErrors.LeaderChanged))
                    {
                        _finished.Add(next);
                    }
                }
                else if (!next.IsFinished)
                {
                    next.WasProposed = true;
                    next.ProposedInTerm = _node.Term;
                    bytes += next.Data.Length;
                    _batch.Add(new Entry(0, 0, EntryType.Normal, next.Data));
                }
            }

            if (_batch.Count > 0 && !_node.TryPropose(_batch.ToArray()))
            {
                // The core dropped the batch: none of it can be committed. The callers get an error when their time limit ends.
                return;
            }

            if (taken == 0)
            {
                return;
            }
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
                Writer.Enqueue(append);
            }

            if (ready.Committed.Count > 0)
            {
                Applier.Enqueue(ready.Committed);
            }

            foreach (ReadState read in ready.ReadStates)
            {
                Reads.Answer(read);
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
            BeginSnapshot(message);
        }
    }

    private void HandleAppended(Append append)
    {
        _node.Appended(append);
        if (append.Snapshot is { } snapshot)
        {
            // Queue it before the entries that follow it.
            Applier.Install(snapshot);
        }
    }

    private void HandleApplied(ulong index)
    {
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
        CompactLog();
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
            if (_table.Remove(proposal) && proposal.TryFinish(null, EtcdErrors.ServerStopped))
            {
                _finished.Add(proposal);
            }
        }

        _finished.AddRange(_configurationsApplied);
        Reads.Fail(() => EtcdErrors.ServerStopped, _finished);
        _waiters.Expire(_ => EtcdErrors.ServerStopped, _finished);
        _completions.Release(_finished);
    }
}
