namespace Quorate.Protocol.Verdicts;

/// <summary>Counts the failures that a cluster survives, given that some voters may not reach each other.</summary>
internal static class FaultTolerance
{
    /// <summary>
    /// Returns how many more voters can fail, whichever they are, while the cluster can still elect a leader. A voter's margin is
    /// the number of running voters that it has two-way contact with, itself included, minus the quorum. It can still lead after
    /// that many others fail. The result is the largest n for which at least n + 1 voters have a margin of n or more, so that one
    /// of them survives any n failures; 0 if there is no such n. With the margins in descending order, that is the maximum of
    /// min(margin, index).
    /// </summary>
    public static int Of(ClusterVerdict cluster)
    {
        MemberObservation[] up = [.. cluster.Members.Where(member => member is { IsLearner: false, IsUp: true })];
        return up.Select(voter => up.Count(other => CanCall(voter, other) && CanCall(other, voter)) - cluster.Quorum)
            .OrderDescending().Select((spare, betterVoters) => Math.Min(spare, betterVoters)).Append(0).Max();
    }

    private static bool CanCall(MemberObservation from, MemberObservation to) =>
        !from.Findings.Any(finding => finding.Kind == ConcernKind.PeerUnreachable && finding.MemberId == to.Id);
}
