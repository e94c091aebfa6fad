using Quorate.Raft;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Upkeep.Leadership;

/// <summary>
/// Makes a leader transfer its leadership if its keys have diverged, its entries do not reach the followers, it applies no
/// entries, or its disk is full. Such a leader still sends heartbeats, so the others would never replace it. A successor must
/// first show that it does not have the same problem, so nothing happens if all members are stuck. A healthy leader uses the same
/// procedure to hand over to a voter with a higher priority.
/// </summary>
internal sealed class LeaderWatchdog(MemberContext local)
{
    /// <summary>
    /// An applier that has entries to apply, and finishes none for this many election timeouts, counts as stuck.
    /// </summary>
    private const int StuckElections = 3;

    private readonly TimeProvider _time = local.Options.Time;
    private readonly Dictionary<ulong, Task<bool>> _proofs = [];
    private readonly PreferredLeaderFinder _preference = new(local);
    private ulong _applied;
    private long _lastProgress = local.Options.Time.GetTimestamp();
    private long _lastAsked = local.Options.Time.GetTimestamp();

    /// <summary>
    /// Transfers the leadership if this leader is faulty or another voter is preferred, once a successor has shown that it is
    /// fit. Called on the member loop at every tick.
    /// </summary>
    public void Tick(RaftNode node, bool commitsTimeOut)
    {
        if (commitsTimeOut && node.HandOverIfUndelivered((int)(local.Options.RequestTimeout / local.Options.HeartbeatInterval))
            is not 0 and var successor)
        {
            local.Log.Warn("the entries of this leader reach no quorum, and it hands over", local.Log.Local,
                ("transferee-member-id", successor.ToString("x")),
                ("remedy", "check whether its links drop large packets, or are too slow for the size of the values"));
        }

        if (local.AppliedIndex != _applied || _applied >= node.LogEntries.Applying)
        {
            _applied = local.AppliedIndex;
            _lastProgress = _time.GetTimestamp();
        }

        bool isStuck = _time.GetElapsedTime(_lastProgress) >= StuckElections * local.Options.ElectionTimeout;
        string? fault = local.Divergence.Reason is null ? null : "has diverged";
        fault = isStuck ? "applies no entries" : fault;
        bool isHealthy = fault is null && !local.Disk.IsFull;
        _preference.Tick(node);
        if (node.Role != RaftRole.Leader || node.Transferee != 0 || (isHealthy && !_preference.HasCandidate))
        {
            _proofs.Clear();
        }
        else if (node.HandOver(isHealthy ? IsPreferred : IsProven) is not 0 and var chosen)
        {
            Announce(chosen, isHealthy ? null : fault ?? "has a full disk");
        }
        else if (_time.GetElapsedTime(_lastAsked) >= local.Options.ElectionTimeout)
        {
            _lastAsked = _time.GetTimestamp();
            foreach (ClusterMember voter in local.Cluster.Voters.Where(each => each.Id != local.Id && local.IsConnected(each.Id)
                && _proofs.GetValueOrDefault(each.Id) is not { IsCompleted: false }))
            {
                _proofs[voter.Id] = IsFitAsync(voter, isStuck, needsSpace: fault is null);
            }
        }
    }

    private bool IsProven(ulong voter) => _proofs.GetValueOrDefault(voter) is { IsCompletedSuccessfully: true } fit && fit.Result;

    private bool IsPreferred(ulong voter) => IsProven(voter) && _preference.IsCandidate(voter);

    private void Announce(ulong successor, string? fault)
    {
        if (fault is null)
        {
            _preference.NoteHandover(successor);
        }
        else
        {
            local.Log.Warn($"this leader {fault}, and hands over", local.Log.Local, ("transferee-member-id", $"{successor:x}"));
        }
    }

    private async Task<bool> IsFitAsync(ClusterMember voter, bool mustRead, bool needsSpace) =>
        await local.AskAsync(voter, local.Ending).ConfigureAwait(false) is { IsSound: true } peer
        && (!needsSpace || peer.Cluster!.SpareBytes is null)
        && (!mustRead || await local.Transport.CanReadAsync(voter, local.Ending).ConfigureAwait(false));
}
