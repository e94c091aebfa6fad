using Quorate.Raft;
using Quorate.Server.Membership;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Makes a leader hand over when it no longer applies entries, as when the disk of its database hangs. It then answers no client
/// and ends no lease, but still replicates, so the others would never replace it. The successor must prove that it has applied
/// everything: if all members are stuck, nothing happens.
/// </summary>
internal sealed class ApplierWatchdog(MemberContext local)
{
    /// <summary>An applier that finishes nothing for this many election timeouts counts as stuck.</summary>
    private const int StuckElections = 3;

    private readonly TimeProvider _time = local.Options.Time;
    private ulong _applied;
    private long _lastProgress = local.Options.Time.GetTimestamp();
    private Task _search = Task.CompletedTask;

    /// <summary>Called on the member loop at every tick.</summary>
    public void Tick(RaftNode node)
    {
        ulong applied = local.AppliedIndex;
        if (applied != _applied || applied >= node.LogEntries.Applying)
        {
            _applied = applied;
            _lastProgress = _time.GetTimestamp();
        }
        else if (node.Role == RaftRole.Leader && node.Transferee == 0 && _search.IsCompleted
            && _time.GetElapsedTime(_lastProgress) >= StuckElections * local.Options.ElectionTimeout
            && !IsPlanted(Bug.StuckLeaderStays))
        {
            _search = Task.WhenAll(local.Cluster.Sorted.Where(each => each.Id != local.Id && !each.IsLearner)
                .Select(voter => OfferAsync(voter, applied)));
        }
    }

    private async Task OfferAsync(ClusterMember voter, ulong stuckAt)
    {
        if (!await local.Transport.CanReadAsync(voter, local.Ending).ConfigureAwait(false))
        {
            return;
        }

        await local.OnLoopAsync(node =>
        {
            bool isStillStuck = node.Role == RaftRole.Leader && node.Transferee == 0 && local.AppliedIndex == stuckAt;
            if (isStillStuck)
            {
                local.Log.Warn("this leader applies no entries, and hands over to a member that does", local.Log.Local,
                    ("transferee-member-id", voter.HexId), ("took", _time.GetElapsedTime(_lastProgress)));
                node.TransferLeadership(voter.Id);
            }

            return isStillStuck;
        }, local.Ending).ConfigureAwait(false);
    }
}
