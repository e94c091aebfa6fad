using Quorate.Raft.Messages;
using Quorate.Raft.Quorum;
using Quorate.Raft.Replication;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Raft;

/// <summary>
/// Elections, with pre-votes (Ongaro's thesis §9.6) and the quorum check by which a leader keeps its lease (spec 08 §5, §6).
/// </summary>
/// <remarks>
/// There is at most one leader in a term, because a candidate needs a majority, any two majorities share a voter, and a voter
/// grants one vote in each term and stores it before it answers. That leader has every committed entry: a majority stores each
/// such entry, so one of the leader's voters does, and a voter refuses any candidate whose log is less up to date than its own
/// (Raft §5.4.1). Without that refusal, a new leader would overwrite acknowledged writes. Pre-votes and timeouts only decide when
/// an election begins, so these two properties do not depend on them.
/// </remarks>
internal sealed partial class RaftNode
{
    private static ReadOnlySpan<byte> CampaignTransfer => "CampaignTransfer"u8;

    private void BecomeFollower(ulong term, ulong leader)
    {
        Reset(term);
        _leader = leader;
        Role = RaftRole.Follower;
        Log($"{Id:x} became follower at term {_term}");
    }

    private void BecomePreCandidate()
    {
        Require(Role != RaftRole.Leader, "invalid transition [leader -> pre-candidate]");
        _votes.Clear();
        _leader = 0;
        Role = RaftRole.PreCandidate;
        Log($"{Id:x} became pre-candidate at term {_term}");
    }

    private void BecomeCandidate()
    {
        Require(Role != RaftRole.Leader, "invalid transition [leader -> candidate]");
        Reset(_term + 1);
        _vote = Id;
        Role = RaftRole.Candidate;
        Log($"{Id:x} became candidate at term {_term}");
    }

    private void BecomeLeader()
    {
        Require(Role != RaftRole.Follower, "invalid transition [follower -> leader]");
        Reset(_term);
        _leader = Id;
        Role = RaftRole.Leader;
        Progress own = _progress[Id];
        own.BecomeReplicate();
        own.RecentActive = true;
        _pendingConfIndex = _log.LastIndex;
        _ownRemoval = FindOwnRemoval();
        _log.Append(new Entry(_term, _log.LastIndex + 1, EntryType.Normal, default));
        Log($"{Id:x} became leader at term {_term}");
    }

    private void Hup(bool transfer)
    {
        if (Role == RaftRole.Leader)
        {
            return;
        }

        if (!IsPromotable)
        {
            Log($"{Id:x} is unpromotable and can not campaign");
            return;
        }

        CommitProvenChanges();
        for (ulong index = Math.Max(_log.Applied + 1, _log.FirstIndex); index <= _log.Committed; index++)
        {
            if (_log[index].Type != EntryType.Normal)
            {
                // This is a committed configuration change. Until it is applied, this member could be elected by a majority of
                // the old voters while others elect another leader by a majority of the new ones.
                Log($"{Id:x} cannot campaign at term {_term} since there are still pending configuration changes to apply");
                return;
            }
        }

        Log($"{Id:x} is starting a new election at term {_term}");
        _stoppedLeader = 0;
        Elect(preVote: _options.PreVote && !transfer, transfer);
    }

    private void Elect(bool preVote, bool transfer)
    {
        if (preVote)
        {
            BecomePreCandidate();
        }
        else
        {
            BecomeCandidate();
        }

        // A pre-vote asks about the next term. Nobody, not even this member, enters that term yet.
        ulong term = preVote ? _term + 1 : _term;
        foreach (ulong voter in _configuration.Voters.Ids)
        {
            if (voter == Id)
            {
                // This member's vote for itself counts only once it is durable, like any other vote. So it is queued as a
                // response, which Appended handles after the write.
                _ownResponses.Add(new Message
                {
                    Type = preVote ? MessageType.PreVoteResp : MessageType.VoteResp,
                    To = Id,
                    From = Id,
                    Term = term,
                });
                continue;
            }

            Log($"{Id:x} [logterm: {_log.LastTerm}, index: {_log.LastIndex}] sent Msg{(preVote ? "PreVote" : "Vote")} "
                + $"request to {voter:x} at term {_term}");
            SendAfter(new Message
            {
                Type = preVote ? MessageType.PreVote : MessageType.Vote,
                To = voter,
                Term = term,
                Index = _log.LastIndex,
                LogTerm = _log.LastTerm,
                Context = transfer ? CampaignTransfer.ToArray() : default,
            });
        }
    }

    private void AnswerVote(Message message)
    {
        bool isPreVote = message.Type == MessageType.PreVote;
        bool canVote = _vote == message.From || (_vote == 0 && _leader == 0) || (isPreVote && message.Term > _term);
        bool grant = canVote && _log.IsUpToDate(message.Index, message.LogTerm);
        Log($"{DescribeLog()} {(grant ? "cast" : "rejected")} {DescribeRequest(message, grant)}");
        ulong committed = grant || _progress.ContainsKey(Id) ? 0 : Math.Min(_log.Committed, message.Index);
        SendAfter(new Message
        {
            Type = isPreVote ? MessageType.PreVoteResp : MessageType.VoteResp,
            To = message.From,
            Term = grant ? message.Term : _term,
            Reject = !grant,
            Commit = committed,
            LogTerm = committed == 0 ? 0 : _log.TermAt(committed) ?? 0,
        });
        if (grant && !isPreVote)
        {
            _electionElapsed = 0;
            _vote = message.From;
        }
    }

    /// <summary>
    /// Advances the commit index from a refused vote. A member that has applied its own removal adds the index and term of a
    /// committed entry to its refusals. That member may have the longest log, so that it refuses everybody, and it cannot
    /// campaign itself. A candidate that still counts it as a voter can then win only after it has learned that the removal is
    /// committed. The message's term does not matter: a committed entry stays committed, and a log that has that entry also has
    /// the same entries before it.
    /// </summary>
    private void LearnCommitFromRefusal(Message message)
    {
        if (message.Type is MessageType.VoteResp or MessageType.PreVoteResp && Role != RaftRole.Leader
            && message.Commit > _log.Committed && _log.Matches(message.Commit, message.LogTerm))
        {
            _log.CommitTo(message.Commit);

            // The newly committed entries may change the voters, so give up the election instead of counting its votes in another
            // configuration.
            BecomeFollower(_term, _leader);
        }
    }

    private string DescribeLog() => $"{Id:x} [logterm: {_log.LastTerm}, index: {_log.LastIndex}, vote: {_vote:x}]";

    private string DescribeRequest(Message message, bool granted = false) =>
        $"Msg{message.Type} {(granted ? "for" : "from")} {message.From:x} [logterm: {message.LogTerm}, index: {message.Index}] "
        + $"at term {_term}";

    private void CountVote(Message message)
    {
        _votes.TryAdd(message.From, !message.Reject);
        Log($"{Id:x} received Msg{message.Type}{(message.Reject ? " rejection" : "")} from {message.From:x} at term {_term}");
        switch (_configuration.Voters.Vote(_votes))
        {
            case VoteResult.Won when Role == RaftRole.PreCandidate:
                Elect(preVote: false, transfer: false);
                break;
            case VoteResult.Won:
                BecomeLeader();
                BroadcastAppend();
                break;
            case VoteResult.Lost:
                BecomeFollower(_term, 0);
                break;
            default:
                RepeatSplitElection();
                break;
        }
    }

    private void TickLeader()
    {
        _heartbeatElapsed++;
        _electionElapsed++;
        TransferIfStalled();
        if (_electionElapsed >= _options.ElectionTick)
        {
            _electionElapsed = 0;
            CheckQuorum();
            if (Role == RaftRole.Leader && _transferee != 0)
            {
                _transferee = 0;
            }
        }

        if (Role == RaftRole.Leader && _heartbeatElapsed >= _options.HeartbeatTick)
        {
            _heartbeatElapsed = 0;
            BroadcastHeartbeat();
        }
    }

    private void CheckQuorum()
    {
        _votes.Clear();
        foreach ((ulong id, Progress progress) in _progress)
        {
            _votes[id] = id == Id || progress.RecentActive;
            progress.RecentActive = id == Id;
        }

        VoteResult result = _configuration.Voters.Vote(_votes);
        _votes.Clear();
        if (result != VoteResult.Won)
        {
            Log($"{Id:x} stepped down to follower since quorum is not active");
            BecomeFollower(_term, 0);
        }
    }

    private void HandleTransfer(Message message)
    {
        ulong target = message.From;
        if (!_progress.TryGetValue(target, out Progress? progress) || progress.IsLearner || _transferee == target)
        {
            return;
        }

        _transferee = 0;
        if (target == Id)
        {
            return;
        }

        Log($"{Id:x} [term {_term}] starts to transfer leadership to {target:x}");
        _electionElapsed = 0;
        _transferee = target;
        if (progress.Match == _log.LastIndex)
        {
            SendTimeoutNow(target);
        }
        else
        {
            SendAppend(target, progress, evenIfEmpty: true);
        }
    }

    private void SendTimeoutNow(ulong target)
    {
        Log($"{Id:x} sent MsgTimeoutNow to {target:x}");
        Send(new Message { Type = MessageType.TimeoutNow, To = target });
    }
}
