namespace Quorate.Raft;

/// <summary>
/// Replaces a leader whose process has ended without waiting for the election timeout. The host's evidence is only a hint: it
/// starts a pre-vote, which the members that still trust the leader ignore. So a majority must have the same evidence.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>The leader whose end has begun this member's last campaign early; 0 if it began in another way.</summary>
    private ulong _stoppedLeader;

    /// <summary>The term in which a leader's end was last reported.</summary>
    private ulong _stoppedInTerm;

    /// <summary>The last pre-vote request that was ignored because this member trusted its leader.</summary>
    private Message? _ignoredPreVote;

    /// <summary>How much the host wants a voter to succeed this member in a handover. Greater values go first.</summary>
    internal Func<ulong, (long, long)>? Rank { get; set; }

    /// <summary>Reports that the process of a member seems to have ended.</summary>
    /// <param name="campaigns">False for a member that should only vote until its own election timeout is over.</param>
    internal void ReportStopped(ulong member, bool campaigns = true)
    {
        bool isHarmless = _options is { PreVote: true, CheckQuorum: true, LeaseBasedReads: false };
        if (Role == RaftRole.Follower && member == _leader && isHarmless)
        {
            Log($"{Id:x} forgets leader {member:x} at term {_term}, because its process seems to have ended");
            (_leader, _stoppedInTerm) = (0, _term);
            if (campaigns)
            {
                CampaignEarly(member);
            }
            else if (_ignoredPreVote is { } request && request.Term == _term + 1)
            {
                // Its sender has noticed the end first, and asks again only after an election timeout.
                Step(request);
            }
        }
    }

    private void CampaignEarly(ulong stoppedLeader)
    {
        Hup(transfer: false);
        _stoppedLeader = Role == RaftRole.PreCandidate ? stoppedLeader : 0;
    }

    /// <summary>
    /// Called while an election is undecided. Among five voters, two early pre-candidates may both win before they hear of each
    /// other, and split the votes. If only the vote of the stopped leader is missing, neither can win, so they start again.
    /// They do so only once: that leader may be back, and new terms without a pause would keep its vote from ever counting.
    /// </summary>
    private void RepeatSplitElection()
    {
        if (Role == RaftRole.Candidate && _stoppedLeader != 0 && _term == _stoppedInTerm + 1 && _votes.ContainsValue(false)
            && _configuration.Voters.Voters.All(voter => voter == _stoppedLeader || _votes.ContainsKey(voter)))
        {
            CampaignEarly(_stoppedLeader);
        }
    }

    /// <summary>
    /// All followers notice the leader's end at once, so random timeouts do not keep them from splitting the votes. Instead, of
    /// two early pre-candidates the one with the worse log gives up, or with the lower id if the logs are equal. The other one
    /// asks again, because its rival may have ignored the first request. Returns false if the rival's request is to be ignored.
    /// This ends with the election timeout: from then on, the rival may be an ordinary pre-candidate, which never gives up.
    /// </summary>
    private bool SettleEarlyRivalry(Message request)
    {
        if (request.Type != MessageType.PreVote || request.Term != _term + 1 || Role != RaftRole.PreCandidate
            || _stoppedLeader == 0 || _electionElapsed >= _options.ElectionTick)
        {
            return true;
        }

        if (IsBetterCandidate(request))
        {
            BecomeFollower(_term, 0);
            return true;
        }

        CampaignEarly(_stoppedLeader);
        return false;
    }

    private bool IsBetterCandidate(Message request) =>
        (request.LogTerm, request.Index, request.From).CompareTo((_log.LastTerm, _log.LastIndex, Id)) > 0;
}
