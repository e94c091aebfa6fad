using Grpc.Core;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Raft;
using Quorate.Replication.Queues;
using Quorate.Server.Operations;

namespace Quorate.Replication.Loop;

/// <summary>The loop's work at each tick, and after a change of leader.</summary>
internal sealed partial class MemberLoop
{
    private readonly Lessor _lessor;
    private readonly AppliedWaiters _waiters;
    private readonly Dictionary<ulong, long> _heartbeats = [];
    private long _lastTick;
    private long _caughtUp;
    private ulong _leadingTerm;
    private bool _leaderEntryApplied;
    private bool _isAlone;

    /// <summary>Whether this is the first start of one of a cluster's initial members, and no leader is known yet.</summary>
    private bool _isNewCluster;

    /// <summary>
    /// The commit index when the configuration last changed. A removed member may have applied and acknowledged entries up to it,
    /// also those after its removal.
    /// </summary>
    private ulong _committedAtChange;

    private ulong _newestLeaderEntry;
    private long _newestLeaderEntrySince;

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
        Expire();
        _waiting.Tick(_node.LogEntries.Applied, _node.LogEntries.LastIndex);
        MeasureBacklog();
        _retention.Tick(_lastTick);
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

    /// <summary>Logs heartbeats that are sent too late: the followers may soon elect another leader (spec 06 §12.6).</summary>
    private void WarnOfLateHeartbeats(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            if (message.Type != MessageType.Heartbeat)
            {
                continue;
            }

            long now = _time.GetTimestamp();
            TimeSpan expected = 2 * _options.HeartbeatInterval;
            if (_heartbeats.TryGetValue(message.To, out long last) && _time.GetElapsedTime(last, now) is var taken
                && taken > expected)
            {
                _options.Metrics.HeartbeatFailures.Add();
                _log.Warn(
                    "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
                    ("to", message.To.ToString("x")), ("heartbeat-interval", GoDuration.Format(_options.HeartbeatInterval)),
                    ("expected-duration", GoDuration.Format(expected)),
                    ("exceeded-duration", GoDuration.Format(taken - expected)));
            }

            _heartbeats[message.To] = now;
        }
    }

    private void HandleRoleChange()
    {
        bool leads = _node.Role == RaftRole.Leader;
        if (_state.Leads && (!leads || _leadingTerm != _node.Term))
        {
            _lessor.Demote();
            _leaderEntryApplied = false;
            _heartbeats.Clear();
        }

        _leadingTerm = leads ? _node.Term : 0;
        _state.Leads = leads;
        ulong before = _state.Leader, now = _node.Leader;
        if (before != now)
        {
            _log.Raft($"raft.node: {_node.Id:x} {DescribeLeaderChange(before, now)} at term {_node.Term}");
            if (now != 0)
            {
                _state.LeaderSince = _time.GetTimestamp();
                _reads.Retry(now: true);
            }

            _state.Leader = now;
            _waiting.LeaderChanged();
            _owner.HandleLeaderChange(now);
            if (now != 0)
            {
                _local.AnnounceLeader();
            }
        }

        UpdateCanReadLocally();
    }

    private static string DescribeLeaderChange(ulong before, ulong now) => (before, now) switch
    {
        (_, 0) => $"lost leader {before:x}",
        (0, _) => $"elected leader {now:x}",
        _ => $"changed leader from {before:x} to {now:x}",
    };

    /// <summary>
    /// Called when the first entry of a leader's term was applied. If this member is the leader, it now starts its leader tasks.
    /// </summary>
    private void HandleLeaderEntry(ulong term)
    {
        _reads.Retry(now: true);
        if (term > _newestLeaderEntry)
        {
            _newestLeaderEntry = term;
            _newestLeaderEntrySince = _time.GetTimestamp();
            RepeatLostProposals(term);
        }

        ProposeConfigurationAgain();
        if (_node.Role == RaftRole.Leader && _node.Term == term)
        {
            _leaderEntryApplied = true;
            _lessor.Promote(_options.ElectionTimeout);
            NoteConfiguration();
            _owner.BeginLeading();
            _local.AnnounceLeader();
        }
    }

    /// <summary>
    /// Starts an election at once if this member is the only voter and there is no leader: the election timeout would serve no
    /// purpose. All committed entries must be applied first, because one of them may add another voter.
    /// </summary>
    private void CampaignIfOnlyVoter()
    {
        if (_node.Role == RaftRole.Follower && _node.Leader == 0 && _node.LogEntries.Applied == _node.LogEntries.Committed
            && IsOnlyVoter(_node.ConfState))
        {
            _node.Campaign();
        }
    }

    /// <summary>
    /// A new cluster has no leader whose heartbeats its members could wait for. So the voter with the lowest id starts an
    /// election as soon as it is connected to a majority, without waiting for the election timeout.
    /// </summary>
    private void CampaignIfFirst()
    {
        if (!_isNewCluster || _node.LogEntries.Applied != _node.LogEntries.Committed
            || _node.ConfState.Voters is not { Count: > 1 } voters)
        {
            return;
        }

        if (_node.Leader != 0 || _node.Term > 1 || voters.Min() != _node.Id)
        {
            _isNewCluster = false;
        }
        else if (voters.Count(voter => voter == _node.Id || _transport.ActiveSince(voter) is not null) > voters.Count / 2)
        {
            _isNewCluster = false;
            _node.Campaign();
        }
    }

    private void UpdateCanReadLocally() => _state.CanReadLocally = _isAlone && _node.Role == RaftRole.Leader
        && _leaderEntryApplied && (_node.LogEntries.Applied >= _committedAtChange || IsPlanted(Bug.LastMemberReadsTooEarly));

    /// <summary>Called when the core's configuration may have changed.</summary>
    private void NoteConfiguration()
    {
        ConfState configuration = _node.ConfState;
        _isAlone = configuration.Learners.Count == 0 && IsOnlyVoter(configuration);
        _committedAtChange = _node.LogEntries.Committed;
        UpdateCanReadLocally();
    }

    private bool IsOnlyVoter(ConfState configuration) =>
        configuration.Voters.Count == 1 && configuration.VotersOutgoing.Count == 0 && configuration.Voters[0] == _node.Id;

    /// <summary>Ends calls that were cancelled or have exceeded their time limit.</summary>
    private void Expire()
    {
        foreach (PendingProposal proposal in _table.All)
        {
            if (FindError(proposal) is { } error)
            {
                Fail(proposal, error);
            }
        }

        _reads.Expire(_options.RequestTimeout, _finished);
        _waiters.Expire(FindError, _finished);
        _completions.Release(_finished);
    }

    /// <summary>Returns the error with which a proposal must end now; null if it may keep waiting.</summary>
    private Exception? FindError(PendingProposal proposal)
    {
        if (proposal.IsCancelled)
        {
            return new OperationCanceledException(proposal.Cancellation);
        }

        if (_time.GetElapsedTime(proposal.Started) >= _options.RequestTimeout
            && (proposal.Type == EntryType.Normal || proposal.WasProposed))
        {
            return TimeoutOf(proposal);
        }

        return WasLostWithLeader(proposal) ? EtcdErrors.TimedOutDueToLeaderFailure : null;
    }

    /// <summary>Returns the error with which a confirmed read must end now; null if it may wait for the applier.</summary>
    private Exception? FindError(PendingRead read)
    {
        if (read.Cancellation.IsCancellationRequested)
        {
            return new OperationCanceledException(read.Cancellation);
        }

        if (_time.GetElapsedTime(read.Started) >= _options.RequestTimeout)
        {
            return EtcdErrors.TimedOut;
        }

        return _time.GetElapsedTime(read.Confirmed) >= read.ApplyLimit ? EtcdErrors.TimedOutWaitingForApply : null;
    }

    /// <summary>
    /// Whether the outcome of a proposal will probably stay unknown: it was sent to a former leader, was not applied before the
    /// first entry of a later leader, and cannot be repeated. The former leader gets a heartbeat interval to forward it.
    /// </summary>
    private bool WasLostWithLeader(PendingProposal proposal) =>
        proposal is { Type: EntryType.Normal, WasProposed: true } && proposal.ProposedInTerm < _newestLeaderEntry
        && _time.GetElapsedTime(_newestLeaderEntrySince) >= _options.HeartbeatInterval;

    /// <summary>Returns the error for a proposal that has exceeded its time limit (spec 04 §11, 02 §8).</summary>
    private EtcdException TimeoutOf(PendingProposal proposal)
    {
        if (!proposal.WasProposed)
        {
            // There was no leader to propose it to, or its turn never came. The client gets the plain deadline error.
            return new EtcdException(StatusCode.DeadlineExceeded, "context deadline exceeded");
        }

        long elected = _state.LeaderSince;
        if (proposal.Started <= elected && _time.GetElapsedTime(proposal.Started, elected) <= 2 * _options.ElectionTimeout)
        {
            return EtcdErrors.TimedOutDueToLeaderFailure;
        }

        ulong leader = _node.Leader;
        if (leader == 0)
        {
            return EtcdErrors.TimedOut;
        }

        TimeSpan waited = _time.GetElapsedTime(proposal.Started);
        bool WasConnected(ulong id) => _transport.ActiveSince(id) is { } since && _time.GetUtcNow() - since >= waited;
        if (leader == _node.Id)
        {
            IReadOnlyList<ulong> voters = _node.ConfState.Voters;
            int connected = voters.Count(voter => voter == _node.Id || WasConnected(voter));
            return connected <= voters.Count / 2 ? EtcdErrors.TimedOutDueToConnectionLost : EtcdErrors.TimedOut;
        }

        return WasConnected(leader) ? EtcdErrors.TimedOut : EtcdErrors.TimedOutDueToConnectionLost;
    }
}
