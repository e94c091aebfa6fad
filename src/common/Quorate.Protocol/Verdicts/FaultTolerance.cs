namespace Quorate.Protocol.Verdicts;

/// <summary>Counts the failures that a cluster survives, given that some voters may not reach each other.</summary>
internal static class FaultTolerance
{
    /// <summary>
    /// Returns the largest number of voters that can fail, whichever they are, without the cluster losing its ability to elect a
    /// leader. A voter that is connected to n more voters than a quorum can still lead after n others have failed. If more than n
    /// voters are that well connected, one of them is left after any n failures.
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
