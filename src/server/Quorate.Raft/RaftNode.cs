using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Replication;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft;

/// <summary>
/// The consensus core of one member: Raft (Ongaro and Ousterhout 2014; Ongaro's thesis), message-compatible with etcd 3.4 to 3.7
/// (spec 08). Its inputs are ticks, messages, proposals and acknowledgements; its output is batches of work
/// (<see cref="DequeueReady"/>). The code that runs the core and does this work is called the host. The core does no I/O, reads
/// no clock and starts no threads. It is not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// Raft's safety proof assumes that a member never forgets a vote or an acknowledged entry. The core runs ahead of its disk, so
/// it keeps this invariant instead: nothing that depends on the disk takes effect before the write is durable. Vote requests,
/// votes and responses to appends are queued with <see cref="SendAfter"/>, and the host sends them only after it has synced
/// everything that was handed out before them. A member's vote for itself and a leader's copy of its own entries count only from
/// <see cref="Appended"/> on. Without these rules, a member could crash and vote again in the same term, which allows two
/// leaders, or an entry could be committed although no majority has it on disk.
/// </para>
/// <para>
/// All other messages leave at once. In particular, a leader sends entries while it is still writing them (Ongaro's thesis
/// §10.2.1). That is safe because its term was durable before it asked for votes: after a crash it can lead only a later term, so
/// it never creates two different entries with the same index and term.
/// </para>
/// </remarks>
internal sealed partial class RaftNode
{
    private readonly RaftOptions _options;
    private readonly RaftLog _log;
    private readonly Dictionary<ulong, Progress> _progress = [];
    private readonly Dictionary<ulong, bool> _votes = [];
    private readonly Queue<SelfResponses> _selfResponses = [];

    /// <summary>Received snapshots that the host has not yet installed, oldest first.</summary>
    private readonly Queue<SnapshotMetadata> _restoring = [];

    private readonly Func<ulong, ulong> _match;
    private readonly List<Progress> _withUnsentAppend = [];
    private Configuration _configuration;
    private (ulong Id, Progress Progress)[] _others = [];
    private List<Message> _messages = [];
    private List<Message> _messagesAfter = [];
    private List<Message> _ownResponses = [];
    private List<ReadState> _readStates = [];
    private ulong _term;
    private ulong _vote;
    private ulong _leader;
    private ulong _transferee;
    private ulong _pendingConfIndex;
    private ulong _ownRemoval;
    private ulong _uncommittedSize;
    private int _electionElapsed;
    private int _heartbeatElapsed;
    private int _electionTimeout;
    private bool _isLearner;
    private HardState _handedHardState;
    private (RaftRole Role, ulong Leader) _handedSoftState;

    /// <param name="hardState">The last durable hard state.</param>
    /// <param name="log">The durable log.</param>
    /// <param name="configuration">
    /// The configuration at the snapshot before the log, or at the last applied entry if the host stores that.
    /// </param>
    public RaftNode(RaftOptions options, HardState hardState, RaftLog log, ConfState configuration)
    {
        options.Validate();
        _options = options;
        _log = log;
        _configuration = Configuration.From(configuration);
        _match = MatchOf;
        Require(_configuration.ToConfState().Equals(configuration), $"{Id:x} cannot restore configuration {configuration}");
        RebuildProgress();

        if (!hardState.IsEmpty)
        {
            Require(hardState.Commit >= log.CompactedIndex && hardState.Commit <= log.LastIndex,
                $"{Id:x} state.commit {hardState.Commit} is out of range [{log.CompactedIndex}, {log.LastIndex}]");
            _log.CommitTo(hardState.Commit);
            _log.CommitIsDurable(hardState.Commit);
        }

        if (options.Applied > log.Applied)
        {
            _log.AppliedTo(options.Applied);
        }

        BecomeFollower(hardState.Term, 0);
        _vote = hardState.Vote;
        _handedHardState = HardState;
        _handedSoftState = (Role, _leader);
        string peers = string.Join(',', _configuration.Voters.Ids.Select(id => id.ToString("x")));
        Log($"newRaft {Id:x} [peers: [{peers}], term: {_term}, commit: {log.Committed}, "
            + $"applied: {log.Applied}, lastindex: {log.LastIndex}, lastterm: {log.LastTerm}]");
    }

    public ulong Id => _options.Id;

    public RaftRole Role { get; private set; }

    public ulong Term => _term;

    /// <summary>The id of this term's leader; 0 if it is unknown.</summary>
    public ulong Leader => _leader;

    public HardState HardState => new(_term, _vote, _log.Committed);

    public ConfState ConfState => _configuration.ToConfState();

    /// <summary>The id of the member to which leadership is being transferred; 0 if there is none.</summary>
    public ulong Transferee => _transferee;

    /// <summary>
    /// Whether this leader has an unapplied entry that removes it. It then takes no proposals. Until the other members know that
    /// the removal is committed, they may need the removed leader's vote, and a member votes only for candidates whose log is at
    /// least as up to date as its own. With further entries, the removed leader could refuse them all.
    /// </summary>
    private bool IsLeaving => _ownRemoval > _log.Applied;

    /// <summary>
    /// Whether this member is the leader and its log may have a configuration change that is not applied yet. If a further change
    /// were proposed now, the core would replace it by an empty entry.
    /// </summary>
    public bool IsChangingConfiguration => Role == RaftRole.Leader && _pendingConfIndex > _log.Applied;

    /// <summary>Bytes of payload that were proposed to this leader and are not yet applied.</summary>
    public ulong UncommittedSize => _uncommittedSize;

    /// <summary>The log. Callers may read it and call <see cref="RaftLog.Compact"/>.</summary>
    public RaftLog LogEntries => _log;

    public RaftStatus Status() => new(Id, HardState, _leader, Role, _log.Applied, _transferee, _configuration,
        Role == RaftRole.Leader
            ? _progress.ToDictionary(pair => pair.Key, pair => pair.Value.ToMemberProgress())
            : []);

    /// <summary>Advances the core's time by one tick. The host calls this at a fixed interval.</summary>
    public void Tick()
    {
        bool waitsForDisk = TickDisk();
        if (Role == RaftRole.Leader)
        {
            TickLeader();
            return;
        }

        if (waitsForDisk || ++_electionElapsed < StretchedTimeout)
        {
            return;
        }

        // Every member gives up on a silent leader, also one that cannot campaign, such as a learner. Its clients rely on that to
        // move elsewhere. Forgetting a leader is always safe, and the leader's next message undoes it.
        _leader = 0;
        if (IsPromotable)
        {
            _electionElapsed = 0;
            if (Role == RaftRole.Candidate)
            {
                _abandonedTerm = _term;
            }

            Campaign();
        }
    }

    /// <summary>Starts an election now, beginning with a pre-vote if that is configured.</summary>
    public void Campaign() => Hup(transfer: false);

    /// <summary>
    /// Requests a linearizable read. The answer is a <see cref="ReadState"/> with the same context. There may be no answer, for
    /// example if leadership changes; the caller must repeat the request.
    /// </summary>
    public void ReadIndex(ReadOnlyMemory<byte> context) =>
        StepLocal(new Message { Type = MessageType.ReadIndex, Entries = [new Entry(0, 0, EntryType.Normal, context)] });

    /// <summary>Asks the leader to transfer its leadership to a member.</summary>
    public void TransferLeadership(ulong target) => StepLocal(new Message { Type = MessageType.TransferLeader, From = target });

    /// <summary>
    /// Chooses a successor among the voters for which <paramref name="isFit"/> is true, and begins to transfer leadership to it.
    /// Writes wait until the successor has caught up, so voters that are replicating normally come first. Among them, it prefers
    /// the one that this leader has tried least often, so that a failed transfer is not repeated, and then the one with the best
    /// <see cref="Rank"/>. Returns the successor's id; 0 if no voter is fit, or if this member is not the leader.
    /// </summary>
    internal ulong HandOver(Func<ulong, bool> isFit)
    {
        (ulong successor, Progress chosen) = _others
            .Where(other => Role == RaftRole.Leader && !other.Progress.IsLearner && isFit(other.Id))
            .OrderByDescending(other => (other.Progress.State == ProgressState.Replicate, -other.Progress.Handovers,
                Rank?.Invoke(other.Id), other.Progress.Match, other.Progress.RecentActive))
            .FirstOrDefault();
        if (successor != 0)
        {
            chosen.Handovers++;
            TransferLeadership(successor);
        }

        return successor;
    }

    public void ReportUnreachable(ulong member) => StepLocal(new Message { Type = MessageType.Unreachable, From = member });

    /// <summary>Reports whether a snapshot reached the member that it was sent to.</summary>
    public void ReportSnapshot(ulong member, bool failed) =>
        StepLocal(new Message { Type = MessageType.SnapStatus, From = member, Reject = failed });

    public bool HasReady =>
        _messages.Count > 0 || _messagesAfter.Count > 0 || _ownResponses.Count > 0 || _readStates.Count > 0 || _log.HasUnsent
        || _log.HasCommitted(_options.MaxCommittedSizePerReady)
        || HardState != _handedHardState || _handedSoftState != (Role, _leader);

    /// <summary>
    /// Returns the pending work, and marks it as handed out. Entries to apply beyond
    /// <see cref="RaftOptions.MaxCommittedSizePerReady"/> stay for a later call.
    /// </summary>
    public Ready DequeueReady()
    {
        foreach (Progress progress in _withUnsentAppend)
        {
            progress.UnsentAppend = null;
        }

        _withUnsentAppend.Clear();
        HardState hardState = HardState;
        bool hardStateChanged = hardState != _handedHardState;
        Append? append = null;
        if (_log.HasUnsent || hardStateChanged || _messagesAfter.Count > 0 || _ownResponses.Count > 0)
        {
            (ulong id, Entry[] entries, Snapshot? snapshot) = _log.DequeueUnsent();
            append = new Append
            {
                Id = id,
                HardState = hardStateChanged ? hardState : null,
                Entries = entries,
                Snapshot = snapshot,
                MustSync = entries.Length > 0 || snapshot is not null || hardState.Term != _handedHardState.Term
                    || hardState.Vote != _handedHardState.Vote || _log.IsCommitToBeSynced,
                MessagesAfter = Drain(ref _messagesAfter),
            };
            _selfResponses.Enqueue(new SelfResponses(_term, hardState.Commit, _ticks, Drain(ref _ownResponses)));
            _handedHardState = hardState;
        }

        bool softStateChanged = _handedSoftState != (Role, _leader);
        _handedSoftState = (Role, _leader);
        return new Ready
        {
            SoftStateChanged = softStateChanged,
            Messages = Drain(ref _messages),
            Append = append,
            Committed = _log.DequeueCommitted(_options.MaxCommittedSizePerReady),
            ReadStates = Drain(ref _readStates),
        };
    }

    /// <summary>
    /// Acknowledges the oldest outstanding append: it is written, and durable if <see cref="Append.MustSync"/>.
    /// </summary>
    public void Appended(Append append)
    {
        SelfResponses own = _selfResponses.Dequeue();
        _stalledTicks = 0;
        if (append.MustSync)
        {
            _lastSyncTicks = _ticks - own.SinceTick;
        }

        _log.Appended(append.Id);
        if (append.MustSync && _log.CommitIsDurable(own.Commit) && Role == RaftRole.Leader)
        {
            BroadcastAppend();
        }

        if (own.Term == _term)
        {
            foreach (Message response in own.Responses)
            {
                StepLocal(response);
            }

            if (Role == RaftRole.Leader && _progress.TryGetValue(Id, out Progress? progress) && progress.Accept(_log.Durable))
            {
                if (MaybeCommit())
                {
                    BroadcastAppend();
                }
            }
        }
    }

    /// <summary>
    /// Reports that the host has applied all entries up to an index, or installed a snapshot at that index. The host has passed
    /// configuration changes among them to <see cref="ApplyConfChange"/> before.
    /// </summary>
    public void Applied(ulong index)
    {
        _uncommittedSize -= Math.Min(_log.AppliedTo(index), _uncommittedSize);
        while (_restoring.TryPeek(out SnapshotMetadata restored) && index >= restored.Index)
        {
            Require(_restoring.Count > 1 || _log.PendingSnapshot is null,
                $"{Id:x} applied snapshot {index} before it was durable");
            _restoring.Dequeue();
            _configuration = Configuration.From(restored.ConfState);
            RebuildProgress();
        }
    }

    private bool IsPromotable => _configuration.Voters.Contains(Id) && !_isLearner && _restoring.Count == 0;

    private void Reset(ulong term)
    {
        if (_term != term)
        {
            Require(term > _term, $"term moves from {_term} back to {term}");
            _term = term;
            _vote = 0;
        }

        _leader = 0;
        _electionElapsed = 0;
        _heartbeatElapsed = 0;
        _electionTimeout = _options.ElectionTick + _options.Random.Next(_options.ElectionTick);
        _transferee = 0;
        _votes.Clear();
        foreach ((ulong id, Progress progress) in _progress)
        {
            progress.Reset(id == Id ? _log.Durable : 0, _log.LastIndex + 1);
        }

        _pendingConfIndex = _ownRemoval = 0;
        _uncommittedSize = 0;
        ResetReads();
    }

    private Progress NewProgress(ulong member) =>
        new(new Inflights(_options.MaxInflightMessages, _options.MaxInflightBytes), Math.Max(_log.LastIndex, 1))
        {
            IsLearner = _configuration.IsLearner(member),
            RecentActive = true,
        };

    /// <summary>Sends a message without waiting for the disk. Fills in the term if the message type has one.</summary>
    private void Send(Message message) => Add(_messages, message);

    /// <summary>Sends a message once the present term, vote and log entries are durable.</summary>
    private void SendAfter(Message message) => Add(_messagesAfter, message);

    private void Add(List<Message> messages, Message message)
    {
        if (message.From == 0)
        {
            message.From = Id;
        }

        if (message.Term == 0 && message.Type is not (MessageType.Prop or MessageType.ReadIndex))
        {
            message.Term = _term;
        }

        Require(message.To != Id, $"message to itself: {message}");
        messages.Add(message);
    }

    private void Log(string line) => _options.Log?.Invoke(line);

    private static List<T> Drain<T>(ref List<T> list)
    {
        if (list.Count == 0)
        {
            return Nothing<T>.List;
        }

        List<T> taken = list;
        list = [];
        return taken;
    }

    /// <summary>
    /// What the core remembers about an append until the host acknowledges it. It then counts the responses, which are this
    /// member's votes for itself, if the term is still the same, and records that the commit index is durable if the append was
    /// synced.
    /// </summary>
    private sealed record SelfResponses(ulong Term, ulong Commit, long SinceTick, IReadOnlyList<Message> Responses);

    private static class Nothing<T>
    {
        public static readonly List<T> List = [];
    }
}
