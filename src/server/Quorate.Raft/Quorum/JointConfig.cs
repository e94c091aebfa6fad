namespace Quorate.Raft.Quorum;

/// <summary>
/// Two sets of voters. A decision needs a majority in both. Outside of a joint configuration the outgoing set is empty
/// (spec 08 §9).
/// </summary>
internal sealed class JointConfig(MajorityConfig incoming, MajorityConfig outgoing)
{
    public MajorityConfig Incoming => incoming;

    public MajorityConfig Outgoing => outgoing;

    public bool IsJoint => outgoing.Count > 0;

    /// <summary>The voters of both sets in ascending order.</summary>
    public IReadOnlyList<ulong> Voters { get; } =
        outgoing.Count == 0 ? incoming.Voters : [.. incoming.Voters.Union(outgoing.Voters).Order()];

    public bool Contains(ulong id) => incoming.Contains(id) || outgoing.Contains(id);

    public ulong CommittedIndex(Func<ulong, ulong> acknowledged) =>
        Math.Min(incoming.CommittedIndex(acknowledged), outgoing.CommittedIndex(acknowledged));

    public VoteResult Vote(IReadOnlyDictionary<ulong, bool> votes) => (incoming.Vote(votes), outgoing.Vote(votes)) switch
    {
        (VoteResult.Won, VoteResult.Won) => VoteResult.Won,
        (VoteResult.Lost, _) or (_, VoteResult.Lost) => VoteResult.Lost,
        _ => VoteResult.Pending,
    };
}
