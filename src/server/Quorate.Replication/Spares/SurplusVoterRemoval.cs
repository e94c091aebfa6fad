using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Outcome = Quorate.Protocol.Verdicts.DrainResponse.Types.Outcome;

namespace Quorate.Replication.Spares;

/// <summary>Removes a drained voter without a successor, if the cluster has more voters than its hosts ask for.</summary>
internal sealed class SurplusVoterRemoval(MemberContext local, SeatChangeProposer changes)
{
    private long? _transferredAt;
    private int _isBusy;

    /// <summary>Takes the next step on the leader. Returns null if the voter needs a successor.</summary>
    public async Task<(Outcome, string)?> TryAsync(ClusterView view, ClusterMember voter)
    {
        if (SeatHandover.FindOpen(view) is not null || !HasSurplus(view, local.PeerReports.ReportOf)
            || FindDead(view, voter) is not null)
        {
            return null;
        }

        // Drains take turns, so that no host sends its clients away for a removal that another one has overtaken.
        if (Interlocked.Exchange(ref _isBusy, 1) != 0)
        {
            return (Outcome.Blocked, "it waits for its turn to be removed");
        }

        try
        {
            return await RemoveAsync(view, voter).ConfigureAwait(false)
                ? (Outcome.Moving, "it needs no successor, because the voters exceed --voters") : null;
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }

    /// <summary>Says what keeps a cluster from shrinking although most voters ask for that; otherwise returns null.</summary>
    public string? FindRemedy(ClusterView view, ClusterMember voter)
    {
        (bool isWanted, string? objector) = Poll(view, local.PeerReports.ReportOf);
        return (isWanted, objector, FindDead(view, voter)) switch
        {
            (true, not null, _) => $"to shrink the cluster, lower --voters on {objector} too",
            (true, _, { } dead) => $"to shrink the cluster, drain the dead voter {dead.Name} first",
            _ => null,
        };
    }

    /// <summary>Returns a dead voter that would stay while a running one goes.</summary>
    private ClusterMember? FindDead(ClusterView view, ClusterMember leaving) =>
        local.IsConnected(leaving.Id) ? Array.Find(view.Voters, each => !local.IsConnected(each.Id)) : null;

    private async Task<bool> RemoveAsync(ClusterView view, ClusterMember voter)
    {
        // Stored reports may be from before a restart with other flags, so they only suffice for a refusal.
        var up = (await local.AskOthersAsync(view.Voters.Where(each => local.IsConnected(each.Id)), local.Ending)
            .ConfigureAwait(false)).Where(answer => answer.IsSound)
            .ToDictionary(answer => answer.Member.Id, answer => answer.Cluster!.Report);
        bool IsUp(ulong id) => id == local.Id || (up.ContainsKey(id) && local.IsConnected(id));

        // Dead voters must go first, or the smaller cluster might tolerate no further failure.
        bool MayGo() => HasSurplus(view, up.GetValueOrDefault) && QuorumChangeRules.CheckRemaining(view, voter.Id, IsUp) is null
            && (!local.IsConnected(voter.Id) || view.Voters.All(each => IsUp(each.Id)));
        if (!MayGo())
        {
            return false;
        }

        if (voter.Id != local.Id)
        {
            await changes.RemoveAsync(view, voter, "it was drained, and the voters exceeded --voters", MayGo)
                .ConfigureAwait(false);
        }
        else if (_transferredAt is not { } last || local.Options.Time.GetElapsedTime(last) >= local.Options.RequestTimeout)
        {
            // The next leader removes this member. A transfer holds up writes, so one that fails is not repeated at once.
            _transferredAt = local.Options.Time.GetTimestamp();
            await local.OnLoopAsync(node => node.HandOver(IsUp), local.Ending).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>
    /// Whether a majority of the voters asks for fewer voters, and no spare or running voter that stays disagrees. One outdated
    /// flag therefore shrinks nothing, even while all other hosts are being drained.
    /// </summary>
    private bool HasSurplus(ClusterView view, Func<ulong, ContactListResponse?> reportOf) => Poll(view, reportOf) is (true, null);

    private (bool IsWanted, string? Objector) Poll(ClusterView view, Func<ulong, ContactListResponse?> reportOf)
    {
        ClusterMember[] voters = view.Voters;
        bool WantsFewer(ClusterMember voter) =>
            (voter.Id == local.Id ? local.Options.WantedVoters : reportOf(voter.Id)?.WantedVoters) is > 0 and int wanted
            && wanted < voters.Length;
        bool Objects(ClusterMember voter) =>
            !WantsFewer(voter) && local.IsConnected(voter.Id) && !local.Spares.IsDraining(voter.Name);
        return (voters.HasMajority(WantsFewer), Array.Find(voters, Objects)?.Name
            ?? Array.Find(local.Spares.WithLearners, spare => spare.Voters >= voters.Length)?.Name);
    }
}
