using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Membership;

/// <summary>
/// Checks a membership change before it is proposed, so that an operator does not lose the quorum by mistake (spec 03 §3, 04
/// §8.6).
/// </summary>
internal static class QuorumChangeRules
{
    /// <param name="isConnected">Returns whether a voter counts as reachable; true for the local member.</param>
    public static EtcdException? CheckAdd(ClusterView view, bool isLearner, Func<ulong, bool> isConnected)
    {
        ClusterMember[] voters = view.Voters;
        int started = voters.Count(member => member.IsStarted);
        if (!isLearner && !(started == 1 && voters.Length == 1) && started < Majority.Of(voters.Length + 1))
        {
            return EtcdErrors.NotEnoughStartedMembers;
        }

        // The new member is not running yet, so the connected voters alone must be a majority of the enlarged cluster. A single
        // voter is exempt, because its cluster could never grow otherwise.
        return voters.Length == 1 || voters.Count(member => isConnected(member.Id)) >= Majority.Of(voters.Length + 1)
            ? null
            : EtcdErrors.UnhealthyCluster;
    }

    /// <param name="isActive">Whether the member to remove is connected or is the local member.</param>
    public static EtcdException? CheckRemove(ClusterView view, ulong id, Func<ulong, bool> isConnected, bool isActive)
    {
        if (view.Members.GetValueOrDefault(id) is { IsLearner: true })
        {
            return null;
        }

        ClusterMember[] voters = view.Voters;
        ClusterMember[] rest = [.. voters.Where(member => member.Id != id)];
        if (rest.Count(member => member.IsStarted) < Majority.Of(rest.Length))
        {
            return EtcdErrors.NotEnoughStartedMembers;
        }

        if (!isActive)
        {
            return null;
        }

        int connected = voters.Count(member => isConnected(member.Id));
        return connected - 1 < Majority.Of(voters.Length - 1) ? EtcdErrors.UnhealthyCluster : null;
    }

    /// <summary>
    /// Checks that a majority of the voters that remain after a removal is connected. etcd skips this check if the member to
    /// remove is not connected. But a leader that has just lost its majority still appends the removal, and the removed member
    /// may return and help to commit it. The remaining voters would then have no quorum.
    /// </summary>
    public static EtcdException? CheckRemaining(ClusterView view, ulong id, Func<ulong, bool> isConnected)
    {
        ClusterMember[] voters = view.Voters, rest = [.. voters.Where(member => member.Id != id)];
        return rest.Length < voters.Length && rest.Count(member => isConnected(member.Id)) < Majority.Of(rest.Length)
            ? EtcdErrors.UnhealthyCluster
            : null;
    }

    /// <summary>
    /// Checks that the cluster has a quorum after a promotion. It counts the learner as one vote of that quorum, so the caller
    /// must check separately that the learner is alive.
    /// </summary>
    public static EtcdException? CheckPromote(ClusterView view, Func<ulong, bool> isConnected)
    {
        ClusterMember[] voters = view.Voters;
        int needed = Majority.Of(voters.Length + 1) - 1;
        if (voters.Count(member => member.IsStarted) < needed)
        {
            return EtcdErrors.NotEnoughStartedMembers;
        }

        return voters.Count(member => isConnected(member.Id)) < needed ? EtcdErrors.UnhealthyCluster : null;
    }

    /// <summary>Names the voters because of which a change was refused, each with its remedy.</summary>
    /// <param name="isSettled">
    /// Returns whether a voter has been connected for the few seconds after which its connection counts as stable.
    /// </param>
    public static string Explain(ClusterView view, Func<ulong, bool> isConnected, Func<ulong, bool> isSettled)
    {
        ClusterMember[] voters = view.Voters;
        if (voters.Length == 1)
        {
            return $"{voters[0].Label} is the only voter";
        }

        string[] absent = [.. voters.Where(voter => !isConnected(voter.Id)).Select(voter =>
            $"{voter.Label} {(voter.HasPublished ? "does not respond" : "has never started")}: {Remedy(voter)}")];
        IEnumerable<string> faults = absent.Length > 0 ? absent : voters.Where(voter => !isSettled(voter.Id) || !voter.IsStarted)
            .Select(voter => $"{voter.Label} has only just connected: try again in a few seconds");
        return string.Join("; ", faults.Prepend("the change could leave the cluster without a quorum"));

        // One of two voters can commit no change alone.
        string Remedy(ClusterMember voter) => voters.Length == 2
            ? "start it. If you cannot, `etcdctl member status` says how to get a quorum again"
            : $"start it, or remove it first with `etcdctl member remove {voter.HexId}`. If it runs at another peer URL, use "
                + "`etcdctl member update`";
    }
}
