using Quorate.Protocol.Verdicts;
using Quorate.Raft;
using Quorate.Replication.Context;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Loop;

/// <summary>Starts an election where waiting for the election timeout serves no purpose. Only the member loop uses it.</summary>
internal sealed class EarlyElections(MemberContext local, RaftNode node)
{
    /// <summary>
    /// Whether <see cref="CampaignIfFirst"/> may still start the first election of a new cluster. It begins as true at the first
    /// start of an initial member, and is cleared once this member has campaigned there, or has found that it need not.
    /// </summary>
    private bool _isNewCluster = local.StartKind == StartKind.Found;

    /// <summary>
    /// The id of a leader whose process seems to have ended, until the core has been told of that; otherwise 0.
    /// </summary>
    private ulong _stoppedLeader;

    /// <summary>
    /// Notes that the process of a member seems to have ended. If it is the leader, <see cref="ReportStoppedLeader"/> tells the
    /// core.
    /// </summary>
    public void NoteStopped(ulong member)
    {
        if (member == node.Leader)
        {
            _stoppedLeader = member;
        }
    }

    /// <summary>
    /// Tells the core that the leader's process has ended, once the inbox is empty. The inbox may still hold messages of that
    /// leader, and each of them would make the core follow it again.
    /// </summary>
    public void ReportStoppedLeader()
    {
        if (_stoppedLeader != 0 && !local.Inbox.HasMessages)
        {
            // Operators of etcd give a distant member a longer election timeout to keep it from becoming the leader. To respect
            // that, campaign early only if no other connected voter has a shorter timeout.
            node.ReportStopped(_stoppedLeader, campaigns: !local.Cluster.Voters.Any(voter => voter.Id != _stoppedLeader
                && local.IsConnected(voter.Id) && local.PeerReports.ReportOf(voter.Id)?.ElectionTimeoutMs is > 0 and long timeout
                && timeout < (long)local.Options.ElectionTimeout.TotalMilliseconds));
            _stoppedLeader = 0;
        }
    }

    /// <summary>
    /// Starts an election at once if this member is the only voter and there is no leader: the election timeout would serve no
    /// purpose. All committed entries must be applied first, because one of them may add another voter.
    /// </summary>
    public void CampaignIfOnlyVoter()
    {
        if (node.Role == RaftRole.Follower && node.Leader == 0 && node.LogEntries.Applied == node.LogEntries.Committed
            && node.ConfState.IsOnlyVoter(node.Id))
        {
            node.Campaign();
        }
    }

    /// <summary>
    /// A new cluster has no leader whose heartbeats its members could wait for. So the voter with the lowest id starts an
    /// election as soon as it is connected to a majority, without waiting for the election timeout.
    /// </summary>
    public void CampaignIfFirst()
    {
        if (!_isNewCluster || node.LogEntries.Applied != node.LogEntries.Committed
            || node.ConfState.Voters is not { Count: > 1 } voters)
        {
            return;
        }

        if (node.Leader != 0 || node.Term > 1 || voters.Min() != node.Id)
        {
            _isNewCluster = false;
        }
        else if (voters.HasMajority(local.IsConnected))
        {
            _isNewCluster = false;
            node.Campaign();
        }
    }
}
