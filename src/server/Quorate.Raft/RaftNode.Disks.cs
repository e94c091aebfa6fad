using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>
/// Handles slow disks. A leader whose disk has stalled transfers its leadership, but only to a member whose disk is much faster.
/// Elections wait longer if votes take long to become durable. So if only the leader's disk is slow, the cluster gets a new
/// leader; if all disks are slow, it keeps its leader and merely runs more slowly.
/// </summary>
internal sealed partial class RaftNode
{
    /// <summary>A successor's disk must be this many times as fast as the leader's.</summary>
    private const int FasterDisk = 4;

    /// <summary>The upper limit of <see cref="_voteTicks"/>, as a number of election timeouts.</summary>
    private const int SlowestVote = 5;

    /// <summary>For how many ticks this member's disk has had work and has not acknowledged any.</summary>
    private int _stalledTicks;

    private long _ticks;

    /// <summary>How many ticks the last append that needed a sync has taken.</summary>
    private long _lastSyncTicks;

    /// <summary>
    /// An estimate of how many ticks a voter needs to make its vote durable. It grows with slow votes of this member or of
    /// others, and returns to 0 when a leader has committed an entry of the current term.
    /// </summary>
    private int _voteTicks;

    /// <summary>
    /// The last term in which this member's own election timed out. It returns to 0 when a late vote has lengthened the timeout,
    /// or when a leader has committed an entry of the current term.
    /// </summary>
    private ulong _abandonedTerm;

    /// <summary>
    /// The last term in which this member, as a candidate, doubled <see cref="_voteTicks"/> to let a better candidate win.
    /// </summary>
    private ulong _yieldedTerm;

    /// <summary>
    /// The election timeout in ticks, extended by the time that slow voters need. It allows for two syncs, because a voter may
    /// have to finish another sync before that of its vote. It is not extended while there is a leader, nor during a pre-vote,
    /// which needs no sync.
    /// </summary>
    internal int StretchedTimeout => _leader != 0 || Role == RaftRole.PreCandidate
        ? _electionTimeout
        : _electionTimeout + (2 * _voteTicks * _electionTimeout / _options.ElectionTick);

    /// <summary>
    /// Measures this member's disk at each tick. Returns true if the election timer must stand still, which is the case while
    /// there is no leader and a write is pending. That write is usually a new term or a vote, and the other members hear of it
    /// only once it is durable. If the time until then counted, no election could succeed with syncs slower than the timeout.
    /// </summary>
    private bool TickDisk()
    {
        _ticks++;
        _stalledTicks = _selfResponses.Count > 0 ? _stalledTicks + 1 : 0;
        if (_leader != 0 && _log.Matches(_log.Committed, _term))
        {
            _voteTicks = 0;
            _abandonedTerm = 0;
        }

        if (_leader != 0 || _stalledTicks == 0)
        {
            return false;
        }

        // A single slow sync may be a passing outage, which says nothing about the next sync. So the estimated duration of a vote
        // grows only as far as both the previous sync and the current one were slow.
        long repeated = Math.Min(_stalledTicks, _lastSyncTicks);
        AllowForVotes((int)repeated - 1);
        return true;
    }

    /// <summary>
    /// Adapts the election timer to votes that arrive late. A vote for an election that has already timed out here shows that the
    /// voter's disk needs more time, so the timeout grows. A refusal restarts the timer if votes are known to be slow: the voter
    /// that refused may be the only member that can win, and it needs time to campaign after it has waited for its sync.
    /// </summary>
    private void NoticeLateVote(Message message)
    {
        if (message is { Type: MessageType.VoteResp, Reject: true } && message.Term == _term && Role == RaftRole.Candidate
            && _voteTicks > 0)
        {
            _electionElapsed = 0;
        }

        if (message is { Type: MessageType.VoteResp, Reject: false } && message.Term <= _abandonedTerm)
        {
            _abandonedTerm = 0;
            AllowForVotes(Math.Max(2 * _voteTicks, _options.ElectionTick));
        }
    }

    /// <summary>
    /// With slow disks, two candidates can interrupt each other term after term, because each hears of the other too late. So the
    /// one with the worse log, or with the lower id if the logs are equal, doubles the extra time that it allows for slow votes,
    /// in each term in which it meets the other. It does so only once in a term: a rival that can send but not receive asks again
    /// and again, and never wins.
    /// </summary>
    private void YieldToRival(Message message)
    {
        if (message.Type is MessageType.Vote or MessageType.PreVote && Role == RaftRole.Candidate && _yieldedTerm != _term
            && IsBetterCandidate(message))
        {
            _yieldedTerm = _term;
            AllowForVotes(2 * _voteTicks);
        }
    }

    private void AllowForVotes(int ticks) => _voteTicks = Math.Clamp(ticks, _voteTicks, SlowestVote * _options.ElectionTick);

    /// <summary>
    /// Transfers leadership if this leader's disk has stalled for an election timeout, and a majority has meanwhile written the
    /// same entries in a fraction of that time. The other members cannot detect the stalled disk, because the leader still sends
    /// heartbeats.
    /// </summary>
    private void TransferIfStalled()
    {
        foreach ((_, Progress progress) in _others)
        {
            progress.Tick(_log.LastIndex);
        }

        if (_stalledTicks < _options.ElectionTick || _transferee != 0)
        {
            return;
        }

        Dictionary<ulong, bool> isFaster = _others.ToDictionary(other => other.Id, other => IsFaster(other.Progress));
        if (_configuration.Voters.Vote(isFaster) == VoteResult.Won)
        {
            ulong best = HandOver(id => isFaster[id]);
            Log($"{Id:x} [term {_term}] hands over to {best:x}: its disk has not responded for {_stalledTicks} ticks");
        }
    }

    private bool IsFaster(Progress progress) => progress is { RecentActive: true, IsLearner: false }
        && progress.Match > _log.Durable && FasterDisk * progress.Latency <= _stalledTicks;
}
