using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Spares;

/// <summary>
/// Decides whether a learner has stopped making progress towards its promotion, so that a waiting spare should replace it. Its
/// connection does not show that: a learner without disk space stays connected, or keeps restarting. This class is not
/// thread-safe, because the leader handles one offer at a time.
/// </summary>
internal sealed class LearnerStallCheck(MemberContext local)
{
    /// <summary>
    /// A learner's log does not grow while it receives and opens the database. It gets extra time for that, as if it handled only
    /// this many bytes per second.
    /// </summary>
    private const double BytesPerSecond = 1 << 20;

    private (ulong Learner, ulong Term, ulong Match, long Copied) _progress;
    private long _since;

    /// <param name="isCutOff">
    /// Whether the learner has the data but lacks a link to a voter, which its promotion requires. Further entries do not count
    /// as progress then.
    /// </param>
    public async Task<bool> IsStalledAsync(ClusterMember learner, bool isCutOff, TimeSpan patience, long databaseBytes)
    {
        ulong committed = local.State.Committed;
        (ulong match, long copied) = isCutOff ? default : await MeasureAsync(learner).ConfigureAwait(false);
        if (_progress != (learner.Id, local.State.Term, match, copied) || (match >= committed && learner.HasPublished))
        {
            (_progress, _since) = ((learner.Id, local.State.Term, match, copied), local.Options.Time.GetTimestamp());
        }

        bool isDoubted = local.Spares.WithLearners.Any(spare => spare.Doubt.Length > 0
            && local.Spares.MemberOf(spare)?.Id == learner.Id);
        TimeSpan extra = TimeSpan.FromSeconds(isDoubted || isCutOff ? 0 : databaseBytes / BytesPerSecond);
        TimeSpan overdue = local.Options.Time.GetElapsedTime(_since) - extra;
        return overdue >= patience && overdue >= SpareList.Lifetime;
    }

    /// <summary>
    /// Returns the last log index that the learner is known to have stored, and the most bytes of the database that any attempt
    /// to copy it to the learner has reached.
    /// </summary>
    private async Task<(ulong Match, long Copied)> MeasureAsync(ClusterMember learner)
    {
        ulong match = await local.OnLoopAsync(node => node.Status().Progress.GetValueOrDefault(learner.Id).Match, local.Ending)
            .ConfigureAwait(false);

        // Only a new maximum counts, because a learner without disk space begins its copy of the database again and again.
        return (match, Math.Max(local.Transport.CopiedBytes(learner.Id), _progress.Learner == learner.Id ? _progress.Copied : 0));
    }
}
