using Quorate.Raft.Messages;

namespace Quorate.Raft;

/// <summary>
/// Replaces a leader whose process has ended, without waiting for the election timeout. The host reports such an end, and may be
/// wrong. The report therefore only starts a pre-vote, and members that still hear from the leader ignore pre-votes. So a healthy
/// leader is replaced only if a majority has lost it.
/// </summary>
internal sealed partial class RaftNode
{
    /// <summary>
    /// The id of the leader whose reported end made this member start its last campaign; 0 if that campaign had another cause.
    /// </summary>
    private ulong _stoppedLeader;

    /// <summary>
    /// The last term in which this member forgot its leader because that leader's process was reported to have ended.
    /// </summary>
    private ulong _stoppedInTerm;

    /// <summary>The last pre-vote request that was ignored because this member trusted its leader.</summary>
    private Message? _ignoredPreVote;

    /// <summary>
    /// Returns, for a voter's id, how much the host wants that voter to get the leadership when this member hands it over.
    /// Greater pairs are preferred. It is null if the host has no preference.
    /// </summary>
    internal Func<ulong, (long, long)>? Rank { get; set; }

    /// <summary>
    /// Reports that the process of a member seems to have ended. If that is this follower's leader, and pre-votes make a false
    /// report harmless, the follower forgets the leader without waiting for the election timeout.
    /// </summary>
    /// <param name="campaigns">False for a member that should only vote until its own election timeout is over.</param>
    internal void ReportStopped(ulong member, bool campaigns = true)
    {
        if (Role == RaftRole.Follower && member == _leader && _options.PreVote)
        {
            Log($"{Id:x} forgets leader {member:x} at term {_term}, because its process seems to have ended");
            (_leader, _stoppedInTerm) = (0, _term);
            if (campaigns)
            {
                CampaignEarly(member);
            }
            else if (_ignoredPreVote is { } request && request.Term == _term + 1)
            {
                // Another follower noticed the leader's end earlier, and this member ignored its pre-vote request. Answer that
                // request now, because the sender would repeat it only after an election timeout.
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
    /// Repeats an election that began because the leader's process ended, if its votes are split. It is called while the election
    /// is undecided. Among five voters, two members may both win their pre-votes before they hear of each other, and then get two
    /// votes each. If only the vote of the stopped leader is missing, neither can win, so both start again without waiting for
    /// the timeout. They do so only once: the former leader may be running again, and its vote would always come too late if new
    /// terms followed each other without a pause.
    /// </summary>
    private void RepeatSplitElection()
    {
        if (Role == RaftRole.Candidate && _stoppedLeader != 0 && _term == _stoppedInTerm + 1 && _votes.ContainsValue(false)
            && _configuration.Voters.Ids.All(voter => voter == _stoppedLeader || _votes.ContainsKey(voter)))
        {
            CampaignEarly(_stoppedLeader);
        }
    }

    /// <summary>
    /// Chooses between two members that both campaign because the leader's process has ended. All followers notice that end at
    /// the same moment, so random timeouts do not keep them from splitting the votes. Instead, the one with the less up-to-date
    /// log gives up, or the one with the lower id if the logs are equal. The other one repeats its pre-vote, because its rival
    /// may have ignored the first request. Returns false if the rival's request must be ignored. The rule applies only for one
    /// election timeout: after that, the rival may be an ordinary pre-candidate, which never gives up.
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
