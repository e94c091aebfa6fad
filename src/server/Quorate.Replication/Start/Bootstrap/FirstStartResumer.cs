using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Finds the cluster of a first start that was interrupted after the log was created and before its first write. If that were
/// treated as a restart, the member would know no other members and wait for a leader forever.
/// </summary>
internal sealed class FirstStartResumer(MemberOptions options, MemberLogger log, FirstStartChecks checks)
{
    /// <summary>Returns the cluster that the member was founding or joining; null if it must wait for a leader.</summary>
    public async Task<RemoteCluster?> FindClusterAsync(StoredState stored, CancellationToken cancellation)
    {
        // With --join, the member was either founding a cluster of one, whose cluster id derives from the member's id, or
        // joining as a learner. A learner has nothing to finish: its cluster lists it, so the leader will contact it.
        ulong clusterId = stored.Applied.ClusterId;
        if (options.UsesJoin && clusterId != MemberIds.OfCluster([stored.Id]))
        {
            return null;
        }

        try
        {
            var own = new ClusterMember(stored.Id, [.. options.PeerUrls.Order(StringComparer.Ordinal)], options.Name, [], false);
            RemoteCluster cluster = options.UsesJoin ? new RemoteCluster(clusterId, [own])
                : await checks.ChooseClusterAsync(cancellation).ConfigureAwait(false);
            CheckSameStart(stored, cluster);
            return cluster;
        }
        catch (BootstrapException error)
        {
            // Start anyway, with the empty log: the leader may still know this member, and send it the data.
            log.Warn("the log of this member is empty, as its first start was interrupted; "
                + "the settings do not say how to finish it: waiting for a leader",
                log.Local, log.Cluster, ("error", error.Message));
            return null;
        }
    }

    private void CheckSameStart(StoredState stored, RemoteCluster cluster)
    {
        ulong id = cluster.Members.Single(member => member.Name == options.Name).Id;
        if (id != stored.Id || cluster.ClusterId != stored.Applied.ClusterId)
        {
            throw new BootstrapException($"the log is of member {stored.Id:x} of cluster {stored.Applied.ClusterId:x}, "
                + $"the settings are of {id:x} of {cluster.ClusterId:x}");
        }

        Entry[] initial = InitialLogEntries.Of(cluster.Members).Entries;
        bool isPrefix = stored.Entries.Count <= initial.Length
            && stored.Entries.Zip(initial).All(pair => pair.First.Data.Span.SequenceEqual(pair.Second.Data.Span));
        if (!options.JoinsExisting && !isPrefix)
        {
            throw new BootstrapException("the log has other first entries");
        }
    }
}
