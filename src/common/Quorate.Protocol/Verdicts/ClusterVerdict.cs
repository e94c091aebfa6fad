using Quorate.Protocol.Verdicts;

namespace Quorate;

/// <summary>
/// How many more members a cluster can lose, and what needs attention. It is computed from observations alone, so clients and
/// members come to the same verdict when they know the same.
/// </summary>
public sealed class ClusterVerdict
{
    /// <param name="members">All members, in the order in which they are to be shown.</param>
    /// <param name="hasLeader">Whether the cluster has a leader, which proves that a majority of the voters is up.</param>
    /// <param name="alarms">The kinds of the active alarms, such as NOSPACE.</param>
    public ClusterVerdict(IReadOnlyList<MemberObservation> members, bool hasLeader, IEnumerable<string>? alarms = null)
    {
        Members = members;
        HasLeader = hasLeader;
        Voters = members.Count(member => !member.IsLearner);
        VotersUp = members.Count(member => member is { IsLearner: false, IsUp: true });
        Concerns = ClusterConcernFinder.Find(this, alarms ?? []);
    }

    public IReadOnlyList<MemberObservation> Members { get; }

    public bool HasLeader { get; }

    public int Voters { get; }

    /// <summary>The number of voters that are known to be up.</summary>
    public int VotersUp { get; }

    /// <summary>The number of voters that the cluster needs.</summary>
    public int Quorum => Majority.Of(Voters);

    /// <summary>
    /// How many more voters the cluster can lose, whichever they are; -1 if it has no leader, or its writes do not complete.
    /// </summary>
    public int FailureTolerance => HasLeader && !IsStalled ? FaultTolerance.Of(this) : -1;

    /// <summary>What needs attention. Faults come first.</summary>
    public IReadOnlyList<Concern> Concerns { get; private set; }

    /// <summary>The verdict in words that continue "The cluster", such as "can lose 1 more member".</summary>
    public string Summary => FailureTolerance switch
    {
        < 0 when HasLeader => "makes no progress",
        < 0 when IsOutOfReach => "is out of reach",
        < 0 => VotersUp < Quorum ? "has no quorum" : "has no leader",
        0 => "cannot lose a member",
        1 => "can lose 1 more member",
        _ => $"can lose {FailureTolerance} more members",
    };

    /// <summary>
    /// Whether writes do not complete although there is a leader. Normally the leader itself reports <c>IsCommitStalled</c>. A
    /// leader that runs Go etcd reports nothing, so a follower's report counts too, if the voters that are up are no quorum.
    /// Voters with <c>IsApplyStalled</c> do not count as up, but still acknowledge entries, so they stall the cluster only if no
    /// voter is up at all.
    /// </summary>
    internal bool IsStalled => HasLeader && Members.Any(member => !member.IsLearner
        && ((member.Report.IsCommitStalled && (member.IsLeader || VotersUp < Quorum))
            || (member.Report.IsApplyStalled && VotersUp == 0)));

    /// <summary>
    /// Whether the observer has heard from no voter and no voter's host, as at a replica that is cut off. It then cannot tell
    /// whether they have a quorum.
    /// </summary>
    internal bool IsOutOfReach => !HasLeader && Members.Where(member => !member.IsLearner).All(voter =>
        voter is { Condition: MemberCondition.Silent or MemberCondition.Down or MemberCondition.Unstarted, Waiting: null });

    /// <summary>The --max-learners that a new member needs; 0 if no voter reports its own.</summary>
    internal int MaxLearners => Members.Where(member => !member.IsLearner).Select(voter => voter.Report.MaxLearners)
        .DefaultIfEmpty().Max();

    internal PlacementReport Placement => new(this);

    public override string ToString() => Summary;

    /// <summary>
    /// Returns by how many the voters that are up would exceed the quorum if this voter were removed; negative if they would be
    /// too few.
    /// </summary>
    internal int QuorumMarginWithout(MemberObservation voter) => VotersUp - (voter.IsUp ? 1 : 0) - Majority.Of(Voters - 1);

    /// <summary>
    /// Returns a copy with additional concerns that only the observer can know, such as those about its own endpoints.
    /// </summary>
    internal ClusterVerdict With(IEnumerable<Concern> concerns)
    {
        var copy = (ClusterVerdict)MemberwiseClone();
        copy.Concerns = [.. Concerns.Concat(concerns).OrderByDescending(concern => concern.IsFault)];
        return copy;
    }
}
