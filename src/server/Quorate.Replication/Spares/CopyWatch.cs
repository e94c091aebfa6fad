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

    private (ulong Learner, ulong Term, ulong Match, long Copied) _progress;
    private long _since;

    public async Task<bool> IsStalledAsync(ClusterMember learner, TimeSpan patience, long databaseBytes)
    {
        ulong committed = local.State.Committed;
        ulong match = await local.OnLoopAsync(node => node.Status().Progress.GetValueOrDefault(learner.Id).Match, local.Ending)
            .ConfigureAwait(false);

        // Only a new maximum counts, because a learner without space begins its copy again and again.
        long copied = Math.Max(local.Transport.CopiedBytes(learner.Id), _progress.Learner == learner.Id ? _progress.Copied : 0);
        if (_progress != (learner.Id, local.State.Term, match, copied) || (match >= committed && learner.HasPublished))
        {
            (_progress, _since) = ((learner.Id, local.State.Term, match, copied), local.Options.Time.GetTimestamp());
        }

        bool isDoubted = local.Spares.WithLearners.Any(spare => spare.Doubt.Length > 0
            && local.Spares.MemberOf(spare)?.Id == learner.Id);
        TimeSpan overdue =
            local.Options.Time.GetElapsedTime(_since) - TimeSpan.FromSeconds(isDoubted ? 0 : databaseBytes / BytesPerSecond);
        return overdue >= patience && overdue >= SpareList.Lifetime;
    }
}
