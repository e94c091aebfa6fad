using Quorate.Raft;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Makes a leader hand over when it no longer applies entries, as when the disk of its database hangs. It then answers no client
/// and ends no lease, but still replicates, so the others would never replace it. The successor must prove that it has applied
/// everything: if all members are stuck, nothing happens.
/// </summary>
internal sealed class ApplierWatchdog(Member member, MemberLog log)
{
    /// <summary>An applier that finishes nothing for this many election timeouts counts as stuck.</summary>
    private const int StuckElections = 3;

    private readonly TimeProvider _time = member.Options.Time;
    private ulong _applied;
    private long _lastProgress = member.Options.Time.GetTimestamp();
    private Task _search = Task.CompletedTask;

    /// <summary>Called on the member loop at every tick.</summary>
    public void Tick(RaftNode node)
    {
        ulong applied = member.AppliedIndex;
        if (applied != _applied || applied >= node.LogEntries.Applying)
        {
            _applied = applied;
            _lastProgress = _time.GetTimestamp();
        }
        else if (node.Role == RaftRole.Leader && node.Transferee == 0 && _search.IsCompleted
            && _time.GetElapsedTime(_lastProgress) >= StuckElections * member.Options.ElectionTimeout
            && !IsPlanted(Bug.StuckLeaderStays))
        {
            _search = Task.WhenAll(member.Cluster.Sorted.Where(each => each.Id != member.Id && !each.IsLearner)
                .Select(voter => OfferAsync(voter, applied)));
        }
    }

    private async Task OfferAsync(ClusterMember voter, ulong stuckAt)
    {
        if (!await member.Transport.CanReadAsync(voter, member.Ending).ConfigureAwait(false))
        {
            return;
        }

        await member.OnLoopAsync(node =>
        {
            bool isStillStuck = node.Role == RaftRole.Leader && node.Transferee == 0 && member.AppliedIndex == stuckAt;
            if (isStillStuck)
            {
                log.Warn("this leader applies no entries, and hands over to a member that does", log.Local,
                    ("transferee-member-id", voter.HexId), ("took", _time.GetElapsedTime(_lastProgress)));
                node.TransferLeadership(voter.Id);
            }

            return isStillStuck;
        }, member.Ending).ConfigureAwait(false);
    }
}
