namespace Quorate.Client.Members;

/// <summary>A report while a member is added or replaced. Steps that somebody else has done are not reported.</summary>
/// <param name="Text">The report as a sentence. It is meant for people, and its wording may change.</param>
public sealed record MemberChangeProgress(MemberChangeStep Step, string Text)
{
    /// <summary>With <see cref="MemberChangeStep.WaitingForStart"/>: the new member's name, if it is known.</summary>
    public string? Name { get; init; }

    /// <summary>With <see cref="MemberChangeStep.WaitingForStart"/>: the client URLs for <c>etcd --join</c>.</summary>
    public IReadOnlyList<string> JoinUrls { get; init; } = [];

    /// <summary>
    /// With <see cref="MemberChangeStep.WaitingForStart"/>: the new member and all members, for a start with
    /// <c>--initial-cluster</c>. Null if the new member is to add itself.
    /// </summary>
    public MemberAddition? Addition { get; init; }

    /// <summary>With <see cref="MemberChangeStep.WaitingForStart"/>: the voters' --max-learners; 0 if it is unknown.</summary>
    internal int MaxLearners { get; init; }

    /// <summary>With <see cref="MemberChangeStep.WaitingForStart"/>: how the voters protect their ports.</summary>
    internal ClusterSecurity Security { get; init; }

    public override string ToString() => Text;
}
