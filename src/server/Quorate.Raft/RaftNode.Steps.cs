using Quorate.Raft.Messages;
using Quorate.Raft.Replication;

namespace Quorate.Raft;

/// <summary>How each role handles messages (spec 08 §4).</summary>
internal sealed partial class RaftNode
{
    /// <summary>
    /// Handles a message from the network. Drops message types that members must not send to each other, and forwarded proposals
    /// and reads that this member cannot handle.
    /// </summary>
    public void Step(Message message)
    {
        if (message.Type is MessageType.Hup or MessageType.Beat or MessageType.Unreachable or MessageType.SnapStatus
            or MessageType.CheckQuorum or >= MessageType.StorageAppend)
        {
            return;
        }

        bool isResponse = message.Type is MessageType.AppResp or MessageType.VoteResp or MessageType.HeartbeatResp
            or MessageType.ReadIndexResp or MessageType.PreVoteResp;
        if (isResponse && !_progress.ContainsKey(message.From))
        {
            return;
        }

        if (message.Type == MessageType.Prop)
        {
            // A proposal that carries a term may be appended only by the leader of that term. Its sender proposes it again in a
            // later term if it was not committed, so forwarding it to a later leader could commit it twice.
            bool isInTime = message.Term == 0 || (message.Term == _term && Role == RaftRole.Leader);
            if (message.Entries.Count > 0 && isInTime)
            {
                TryPropose(message);
            }

            return;
        }

        if (message.Term == 0 && message.Type != MessageType.ReadIndex)
        {
            // A message without a term would bypass all checks of terms (spec 08 §23, trap 28).
            return;
        }

        NoticeLateVote(message);
        YieldToRival(message);
        LearnCommitFromRefusal(message);
        StepLocal(message);
    }

    private void StepLocal(Message message)
    {
        if (!CheckTerm(message))
        {
            return;
        }

        switch (message.Type)
        {
            case MessageType.Vote or MessageType.PreVote:
                if (SettleEarlyRivalry(message))
                {
                    AnswerVote(message);
                }

                break;
            default:
                switch (Role)
                {
                    case RaftRole.Leader:
                        StepLeader(message);
                        break;
                    case RaftRole.Follower:
                        StepFollower(message);
                        break;
                    default:
                        StepCandidate(message);
                        break;
                }

                break;
        }
    }

    /// <summary>
    /// Compares the message's term with this member's (spec 08 §4.1 to §4.3). Returns false if the message needs no further
    /// handling.
    /// </summary>
    private bool CheckTerm(Message message)
    {
        if (message.Term == 0)
        {
            // The message is local, or its type has no term. A vote request without a term cannot be answered; it is dropped,
            // whereas etcd crashes on it (spec 08 §23, trap 28).
            return message.Type is not (MessageType.Vote or MessageType.PreVote);
        }

        if (message.Term > _term)
        {
            return CheckHigherTerm(message);
        }

        if (message.Term == _term)
        {
            return true;
        }

        if (message.Type is MessageType.Heartbeat or MessageType.App)
        {
            // The sender leads an older term. The answer carries this member's term, which makes the sender step down. That lets
            // this member rejoin if it has advanced its term while it was isolated.
            SendAfter(new Message { Type = MessageType.AppResp, To = message.From });
        }
        else if (message.Type == MessageType.PreVote)
        {
            Log($"{DescribeLog()} rejected {DescribeRequest(message)}");
            SendAfter(new Message { Type = MessageType.PreVoteResp, To = message.From, Term = _term, Reject = true });
        }
        else if (message.Type == MessageType.Vote && _options.PreVote && _leader == 0)
        {
            // The candidate has an older term, and may not use pre-votes. There is no leader, and this member's own pre-votes do
            // not make others adopt its term. Without this refusal, which tells it the term, the candidate would catch up by only
            // one term in each election timeout.
            SendAfter(new Message { Type = MessageType.VoteResp, To = message.From, Term = _term, Reject = true });
        }

        return false;
    }

    private bool CheckHigherTerm(Message message)
    {
        if (message.Type is MessageType.Vote or MessageType.PreVote)
        {
            bool forced = message.Context.Span.SequenceEqual(CampaignTransfer);
            if (!forced && _leader != 0 && _electionElapsed < _options.ElectionTick)
            {
                Log($"{DescribeLog()} ignored {DescribeRequest(message)}: lease is not expired "
                    + $"(remaining ticks: {_options.ElectionTick - _electionElapsed})");
                if (message.Type == MessageType.PreVote)
                {
                    _ignoredPreVote = message;
                }

                return false;
            }
        }

        if (message.Type == MessageType.PreVote || (message.Type == MessageType.PreVoteResp && !message.Reject))
        {
            return true;
        }

        Log($"{Id:x} [term: {_term}] received a Msg{message.Type} message with higher term from {message.From:x} "
            + $"[term: {message.Term}]");
        bool fromLeader = message.Type is MessageType.App or MessageType.Heartbeat or MessageType.Snap;
        int elapsed = _electionElapsed;
        BecomeFollower(message.Term, fromLeader ? message.From : 0);
        if (message.Type == MessageType.Vote)
        {
            // Undo the restart of the election timer by BecomeFollower; only granting the vote restarts it. If every request did,
            // a candidate that cannot win, and has a shorter timeout, would keep this member from ever starting an election.
            _electionElapsed = elapsed;
        }

        return true;
    }

    private void StepFollower(Message message)
    {
        switch (message.Type)
        {
            case MessageType.App:
                RecordLeader(message.From);
                HandleAppend(message);
                break;
            case MessageType.Heartbeat:
                RecordLeader(message.From);
                HandleHeartbeat(message);
                break;
            case MessageType.Snap:
                RecordLeader(message.From);
                HandleSnapshot(message);
                break;
            case MessageType.TransferLeader:
                if (_leader != 0)
                {
                    Send(new Message { Type = MessageType.TransferLeader, To = _leader, From = message.From, Term = _term });
                }

                break;
            case MessageType.TimeoutNow:
                Log($"{Id:x} [term {_term}] received MsgTimeoutNow from {message.From:x} and starts an election "
                    + "to get leadership.");
                Hup(transfer: true);
                break;
            case MessageType.ReadIndex:
                ForwardReadIndex(message);
                break;
            case MessageType.ReadIndexResp:
                if (message.Entries.Count != 1)
                {
                    Log($"{Id:x} invalid format of MsgReadIndexResp from {message.From:x}, "
                        + $"entries count: {message.Entries.Count}");
                    break;
                }

                _readStates.Add(new ReadState(message.Index, message.Entries[0].Data));
                break;
        }
    }

    private void StepCandidate(Message message)
    {
        switch (message.Type)
        {
            case MessageType.App or MessageType.Heartbeat or MessageType.Snap:
                BecomeFollower(_term, message.From);
                StepFollower(message);
                break;
            case MessageType.VoteResp when Role == RaftRole.Candidate:
                CountVote(message);
                break;
            case MessageType.PreVoteResp when Role == RaftRole.PreCandidate && (message.Reject || message.Term == _term + 1):
                // A granted pre-vote carries the term that the request asked about. Grants for an earlier term are not counted,
                // because the voter may have begun to follow a leader since then.
                CountVote(message);
                break;
        }
    }

    private void StepLeader(Message message)
    {
        switch (message.Type)
        {
            case MessageType.ReadIndex:
                HandleReadIndex(message);
                return;
            case MessageType.TransferLeader:
                HandleTransfer(message);
                return;
        }

        if (!_progress.TryGetValue(message.From, out Progress? progress))
        {
            return;
        }

        switch (message.Type)
        {
            case MessageType.AppResp:
                HandleAppendResponse(message, progress);
                break;
            case MessageType.HeartbeatResp:
                HandleHeartbeatResponse(message, progress);
                break;
            case MessageType.SnapStatus:
                HandleSnapshotStatus(message, progress);
                break;
            case MessageType.Unreachable when progress.State == ProgressState.Replicate:
                progress.BecomeProbe();
                break;
        }
    }

    private void RecordLeader(ulong leader)
    {
        _electionElapsed = 0;
        _leader = leader;
    }
}
