namespace Quorate.Raft.Messages;

/// <summary>
/// A change of any number of members at once, or the request to leave a joint configuration (Ongaro's thesis §4.3;
/// spec 08 §12.1).
/// </summary>
internal sealed record ConfChangeV2(
    ConfChangeTransition Transition, IReadOnlyList<ConfChangeSingle> Changes, ReadOnlyMemory<byte> Context)
{
    public static readonly ConfChangeV2 Leave = new(ConfChangeTransition.Auto, [], default);

    public bool LeavesJoint => Transition == ConfChangeTransition.Auto && Changes.Count == 0;

    public bool EntersJoint => Transition != ConfChangeTransition.Auto || Changes.Count > 1;

    /// <summary>Whether the leader ends the joint configuration without another request.</summary>
    public bool LeavesByItself => Transition != ConfChangeTransition.JointExplicit;
}
