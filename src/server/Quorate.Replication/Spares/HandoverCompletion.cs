using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Spares;

/// <summary>
/// Ends a <see cref="SeatHandover"/> in which both members vote, by removing the predecessor, or the successor if that has
/// failed. The leader does this by itself, so that a crash of the spare or of "member drain" cannot leave an extra voter behind.
/// </summary>
internal sealed class HandoverCompletion(MemberContext local, SeatChangeProposer changes, DrainHandler drains)
{
    /// <summary>
    /// A successor that is still connected, but not ready to serve after this time, is removed. An unfinished handover would
    /// otherwise block all other spares.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(1);

    private ((ulong Successor, ulong Term) Of, long Since) _unfit;
    private ClusterView? _settled;
    private Task _attempt = Task.CompletedTask;

    /// <summary>
    /// On the leader, starts an attempt to finish an open handover, unless one is running. Called on the member loop at every
    /// tick.
    /// </summary>
    public void Tick()
    {
        ClusterView view = local.Cluster;
        if (!local.IsLeader || ReferenceEquals(view, _settled) || !_attempt.IsCompleted)
        {
            return;
        }

        if (SeatHandover.FindOpen(view) is { } open)
        {
            _attempt = AttemptAsync(view, open);
            local.Supervisor.Observe("handover", _attempt);
        }
        else
        {
            _settled = view;
        }
    }

    private async Task AttemptAsync(ClusterView view, SeatHandover open)
    {
        try
        {
            await CompleteAsync(view, open.Predecessor, open.Successor).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            local.Log.Info("the handover of a seat is not complete yet", ("error", error.Message));
        }

        await local.Options.Time.PauseAsync(local.Options.ElectionTimeout / 2, local.Ending).ConfigureAwait(false);
    }

    private async Task CompleteAsync(ClusterView view, ClusterMember predecessor, ClusterMember successor)
    {
        var up = (await local.AskOthersAsync(view.Voters, local.Ending).ConfigureAwait(false)).Where(answer => answer.IsSound)
            .ToDictionary(answer => answer.Member.Id, answer => answer.Cluster!.Report);
        bool IsUp(ulong id) => id == local.Id || (up.ContainsKey(id) && local.IsConnected(id));
        bool CanGo(ClusterMember voter) => QuorumChangeRules.CheckRemaining(view, voter.Id, IsUp) is null;
        bool isFit = IsUp(successor.Id)
            && up.GetValueOrDefault(successor.Id) is not ({ IsSpare: true } or { IsStarting: true } or { IsApplyStalled: true });
        if (isFit || _unfit.Of != (successor.Id, local.State.Term))
        {
            _unfit = ((successor.Id, local.State.Term), local.Options.Time.GetTimestamp());
        }

        bool HasFailed() => local.Silence.Of(successor.Id) >= SpareList.Lifetime
            || local.Options.Time.GetElapsedTime(_unfit.Since) >= s_patience;
        if (HasFailed())
        {
            await changes.RemoveAsync(view, successor, $"it failed before it had taken over from {predecessor.Name}",
                () => HasFailed() && CanGo(successor)).ConfigureAwait(false);
            return;
        }

        if (!isFit || !CanGo(predecessor))
        {
            return;
        }

        // A leader that removed itself would cause an election, so it transfers the leadership, and the next leader removes it.
        // It removes itself only if no other responding voter runs Quorate, because Go etcd completes no handover.
        bool WouldComplete(ulong id) => up.GetValueOrDefault(id) is not null;
        if (predecessor.Id == local.Id && up.Keys.Any(WouldComplete))
        {
            await local.OnLoopAsync(node => node.HandOver(WouldComplete), local.Ending).ConfigureAwait(false);

            // A transfer of the leadership holds up writes, so one that fails is not repeated at once.
            await local.Options.Time.PauseAsync(local.Options.RequestTimeout, local.Ending).ConfigureAwait(false);
            return;
        }

        // A successor that leads may not have been asked about the drain yet, because it has only just become a voter.
        drains.RememberSeat(predecessor.Name);
        await changes.RemoveAsync(view, predecessor, $"{successor.Name} has taken its seat",
            () => IsUp(successor.Id) && CanGo(predecessor)).ConfigureAwait(false);
    }
}
