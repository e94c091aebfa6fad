using Quorate.Raft.Messages;

namespace Quorate.Raft.Replication;

/// <summary>
/// What the leader knows about a member's log (spec 08 §7). <see cref="Match"/> is always below <see cref="Next"/>.
/// </summary>
internal sealed class Progress(Inflights inflights, ulong next)
{
    private ulong _matchAtTick;
    private bool _hasJustAdvanced;
    private int _waitingTicks;
    private int _lastWait;

    /// <summary>
    /// The index up to which the member's log is known to equal the leader's and to be durable; 0 if nothing is known.
    /// </summary>
    public ulong Match { get; private set; }

    /// <summary>The next entry to send.</summary>
    public ulong Next { get; private set; } = next;

    public ProgressState State { get; private set; } = ProgressState.Probe;

    public ulong PendingSnapshot { get; private set; }

    /// <summary>
    /// Whether the member has answered this leader since the last quorum check or, before the first check, since the election.
    /// The leader itself and a member that was just added count as having answered.
    /// </summary>
    public bool RecentActive { get; set; }

    public bool IsLearner { get; set; }

    /// <summary>
    /// The commit index last sent to the member in an append or a snapshot. It is lowered when appends have to be sent again, so
    /// that the commit index is repeated too.
    /// </summary>
    public ulong SentCommit { get; set; }

    /// <summary>
    /// True if no entries may be sent until the member answers an append: a probe is under way, the window of unacknowledged
    /// appends is full, or the sending of a snapshot has just ended.
    /// </summary>
    public bool FlowPaused { get; set; }

    public Inflights Inflights => inflights;

    /// <summary>The last append to the member, as long as the host has not received it for sending.</summary>
    public Message? UnsentAppend { get; set; }

    public bool IsPaused => State switch
    {
        ProgressState.Probe => FlowPaused,
        ProgressState.Replicate => FlowPaused,
        _ => true,
    };

    /// <summary>
    /// How often this leader has chosen the member as its successor in this term. Members with a lower count are tried first.
    /// </summary>
    internal int Handovers { get; set; }

    /// <summary>
    /// The period in which the member has reported that it has nothing to write or apply, although it lacks entries that were
    /// sent to it; null if there is no such period now.
    /// </summary>
    internal LaggingFollowerIdlePeriod? Idle { get; set; }

    /// <summary>
    /// The member's delay in acknowledging entries, in ticks: the longer of its last completed wait and the current one.
    /// </summary>
    internal int Latency => Math.Max(_waitingTicks, _lastWait);

    /// <summary>Measures <see cref="Latency"/>. The leader calls this at each tick, with the end of its log.</summary>
    internal void Tick(ulong lastIndex)
    {
        if (Match != _matchAtTick)
        {
            // One sync is acknowledged in many messages, which may arrive on both sides of a tick. If Match also advanced at the
            // previous tick, the wait of zero ticks would make the disk look fast, so the last measurement is only halved.
            _lastWait = _hasJustAdvanced ? _lastWait / 2 : _waitingTicks;
            _waitingTicks = 0;
        }
        else if (Match < lastIndex && RecentActive)
        {
            // Count only while the member answers, because the time in which it is down says nothing about its disk.
            _waitingTicks++;
        }

        _hasJustAdvanced = Match != _matchAtTick;
        _matchAtTick = Match;
    }

    public void BecomeProbe()
    {
        Next = State == ProgressState.Snapshot ? Math.Max(Match + 1, PendingSnapshot + 1) : Match + 1;
        Enter(ProgressState.Probe);
        SentCommit = Math.Min(SentCommit, Next - 1);
    }

    public void BecomeReplicate()
    {
        Next = Match + 1;
        Enter(ProgressState.Replicate);
    }

    public void BecomeSnapshot(ulong index)
    {
        Enter(ProgressState.Snapshot);
        PendingSnapshot = index;
        Next = index + 1;
        SentCommit = index;
    }

    /// <summary>Records that the snapshot did not arrive. The next probe starts at <see cref="Match"/> again.</summary>
    public void SnapshotFailed() => PendingSnapshot = 0;

    /// <summary>Records that an append was sent.</summary>
    public void SentEntries(int count, ulong bytes)
    {
        if (State != ProgressState.Replicate)
        {
            FlowPaused |= count > 0;
            return;
        }

        if (count > 0)
        {
            Next += (ulong)count;
            inflights.Add(Next - 1, bytes);
        }

        FlowPaused = inflights.IsFull;
    }

    /// <summary>Records that the member has all entries up to an index. Returns false if that was already known.</summary>
    public bool Accept(ulong index)
    {
        if (index <= Match)
        {
            return false;
        }

        Match = index;
        Next = Math.Max(Next, index + 1);
        FlowPaused = false;
        return true;
    }

    /// <summary>Handles the rejection of an append. Returns false if the rejection is outdated.</summary>
    public bool Reject(ulong rejected, ulong hint)
    {
        if (State == ProgressState.Replicate)
        {
            if (rejected <= Match)
            {
                return false;
            }

            Next = Match + 1;
        }
        else
        {
            if (Next - 1 != rejected)
            {
                return false;
            }

            Next = Math.Max(Math.Min(rejected, hint + 1), Match + 1);
            FlowPaused = false;
        }

        SentCommit = Math.Min(SentCommit, Next - 1);
        return true;
    }

    /// <summary>
    /// Forgets what was known about the member, because the local member's term or role has changed. <paramref name="match"/> is
    /// the end of the durable log in the local member's own record, and 0 in all others.
    /// </summary>
    public void Reset(ulong match, ulong next)
    {
        Match = match;
        Next = next;
        State = ProgressState.Probe;
        PendingSnapshot = 0;
        RecentActive = false;
        _matchAtTick = match;
        _hasJustAdvanced = false;
        _waitingTicks = 0;
        _lastWait = 0;
        Handovers = 0;
        Idle = null;
        SentCommit = 0;
        FlowPaused = false;
        inflights.Clear();
    }

    public MemberProgress ToMemberProgress() => new(Match, Next, State, IsLearner, RecentActive);

    public override string ToString() =>
        $"State{State} match={Match} next={Next}" + (IsLearner ? " learner" : "") + (IsPaused ? " paused" : "")
        + (PendingSnapshot > 0 ? $" pendingSnap={PendingSnapshot}" : "") + (RecentActive ? "" : " inactive")
        + (inflights.Count > 0 ? $" inflight={inflights.Count}{(inflights.IsFull ? "[full]" : "")}" : "");

    private void Enter(ProgressState state)
    {
        State = state;
        FlowPaused = false;
        PendingSnapshot = 0;
        inflights.Clear();
    }
}
