using Quorate.Server.Membership;

namespace Quorate.Replication.Spares;

/// <summary>
/// Judges a learner that holds up a spare by its progress: one without disk space stays connected, or keeps restarting. One
/// offer uses it at a time.
/// </summary>
internal sealed class CopyWatch(MemberContext local)
{
    /// <summary>A learner's log does not grow while it receives and opens the database. That is at least this fast.</summary>
    private const double BytesPerSecond = 1 << 20;

    private (ulong Learner, ulong Term, ulong Match) _progress;
    private long _since;

    public async Task<bool> IsStalledAsync(ClusterMember learner, TimeSpan patience, long databaseBytes)
    {
        ulong committed = local.State.Committed;
        ulong match = await local.OnLoopAsync(node => node.Status().Progress.GetValueOrDefault(learner.Id).Match, local.Ending)
            .ConfigureAwait(false);
        if (_progress != (learner.Id, local.State.Term, match) || (match >= committed && learner.HasPublished))
        {
            (_progress, _since) = ((learner.Id, local.State.Term, match), local.Options.Time.GetTimestamp());
        }

        bool isDoubted = local.Spares.WithLearners.Any(spare => spare.Doubt.Length > 0
            && local.Spares.MemberOf(spare)?.Id == learner.Id);
        TimeSpan overdue =
            local.Options.Time.GetElapsedTime(_since) - TimeSpan.FromSeconds(isDoubted ? 0 : databaseBytes / BytesPerSecond);
        return overdue >= patience && overdue >= SpareList.Lifetime;
    }
}
