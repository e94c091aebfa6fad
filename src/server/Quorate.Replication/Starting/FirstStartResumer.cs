using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Starting;

/// <summary>
/// Completes a first start that was interrupted after the log was created and before its first write. If that were treated as a
/// restart, the member would know no other members and wait for a leader forever.
/// </summary>
internal sealed class FirstStartResumer(MemberOptions options, MemberLogger log, FirstStartChecks checks)
{
    /// <summary>
    /// Completes the first start if the log shows that it was interrupted; otherwise returns the start unchanged.
    /// </summary>
    public async Task<BootstrapResult> FinishAsync(BootstrapResult start, CancellationToken cancellation)
    {
        // The first start was interrupted only if no hard state is stored. A member stores a term before it votes or acknowledges
        // anything, so without one it has promised nothing, and may begin again.
        if (!start.HardState.IsEmpty || start.SnapshotIndex > 0 || start.Applied > 0 || options.ForceNewCluster)
        {
            return start;
        }

        try
        {
            if (options.UsesJoin)
            {
                // With --join, the member was either founding a cluster of one, whose cluster id derives from the member's id, or
                // joining as a learner. A learner has nothing to finish: its cluster lists it, so the leader will contact it.
                return start.Cluster.View.ClusterId != MemberIds.OfCluster([start.Id]) ? start : start.Forming(
                    [new ClusterMember(start.Id, [.. options.PeerUrls.Order(StringComparer.Ordinal)], options.Name, [], false)]);
            }

            RemoteCluster cluster = await checks.ChooseClusterAsync(cancellation).ConfigureAwait(false);
            ulong id = cluster.Members.Single(member => member.Name == options.Name).Id;
            if ((id, cluster.ClusterId) != (start.Id, start.Cluster.View.ClusterId))
            {
                throw new BootstrapException($"the log is of member {start.Id:x} of cluster {start.Cluster.View.ClusterId:x}, "
                    + $"the settings are of {id:x} of {cluster.ClusterId:x}");
            }

            return options.JoinsExisting ? start.Joining(cluster) : start.Forming(cluster.Members);
        }
        catch (BootstrapException error)
        {
            // Start anyway, with the empty log: the leader may still know this member, and send it the data.
            log.Warn("the log of this member is empty, as its first start was interrupted; "
                + "the settings do not say how to finish it: waiting for a leader",
                log.Local, log.Cluster, ("error", error.Message));
            return start;
        }
        catch
        {
            start.Wal.Dispose();
            start.Backend.Dispose();
            throw;
        }
    }
}
