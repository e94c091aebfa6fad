using Quorate.Raft;
using Quorate.Server.Membership;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// Makes a leader hand over when it serves no clients, because it has diverged or applies no entries. It still replicates, so the
/// others would never replace it. The successor must prove that it does better: if all members are stuck, nothing happens.
/// </summary>
internal sealed class LeaderWatchdog(MemberContext local)
{
    /// <summary>An applier that finishes nothing for this many election timeouts counts as stuck.</summary>
    private const int StuckElections = 3;

    private readonly TimeProvider _time = local.Options.Time;
    private readonly Dictionary<ulong, Task<bool>> _proofs = [];
    private ulong _applied;
    private long _lastProgress = local.Options.Time.GetTimestamp();
    private long _lastAsked = local.Options.Time.GetTimestamp();

    /// <summary>Called on the member loop at every tick.</summary>
    public void Tick(RaftNode node)
    {
        if (local.AppliedIndex != _applied || _applied >= node.LogEntries.Applying)
        {
            _applied = local.AppliedIndex;
            _lastProgress = _time.GetTimestamp();
        }

        bool isStuck = _time.GetElapsedTime(_lastProgress) >= StuckElections * local.Options.ElectionTimeout
            && !IsPlanted(Bug.StuckLeaderStays);
        if (node.Role != RaftRole.Leader || node.Transferee != 0 || (!isStuck && local.Divergence.Reason is null))
        {
            _proofs.Clear();
        }
        else if (node.HandOver(id => _proofs.GetValueOrDefault(id) is { IsCompletedSuccessfully: true } fit && fit.Result) != 0)
        {
            local.Log.Warn($"this leader {(isStuck ? "applies no entries" : "has diverged")}, and hands over", local.Log.Local,
                ("transferee-member-id", node.Transferee.ToString("x")));
        }
        else if (_time.GetElapsedTime(_lastAsked) >= local.Options.ElectionTimeout)
        {
            _lastAsked = _time.GetTimestamp();
            foreach (ClusterMember voter in local.Cluster.Voters.Where(each => each.Id != local.Id && local.IsConnected(each.Id)
                && _proofs.GetValueOrDefault(each.Id) is not { IsCompleted: false }))
            {
                _proofs[voter.Id] = IsFitAsync(voter, isStuck);
            }
        }
    }

    private async Task<bool> IsFitAsync(ClusterMember voter, bool mustRead) =>
        await local.AskAsync(voter, local.Ending).ConfigureAwait(false) is { IsSound: true }
        && (!mustRead || await local.Transport.CanReadAsync(voter, local.Ending).ConfigureAwait(false));
}
