using Google.Protobuf;

namespace Quorate.Admin.Plans;

/// <summary>The place of a step in the order in which a plan is written.</summary>
/// <remarks>
/// Deletions come first, to make room in a prefix whose number of keys is limited. Those of Kubernetes objects come after the
/// puts, because the garbage collector of Kubernetes would delete an object that still refers to a deleted owner, and so do the
/// steps that need another key to have a value. Keys otherwise keep the order in which they were created, so that a Kubernetes
/// object precedes the objects that it owns. A copy and a rename go by names.
/// </remarks>
internal readonly record struct PlanPosition(int Phase, long Created, ByteString Key)
{
    public static PlanPosition Of(PlanStep step) =>
        new(PhaseOf(step), step.Then?.CreateRevision ?? (step.Guard is null ? step.Now!.CreateRevision : 0), step.Key);

    /// <summary>Whether a step is written after the plan's puts, and so makes no room for them.</summary>
    public static bool IsLate(PlanStep step) =>
        step.Heir is not null || (step.Then is null && (step.Guard is not null || KubernetesKeys.Contain(step)));

    public bool Precedes(PlanPosition other) => (Phase, Created) == (other.Phase, other.Created)
        ? Key.Span.SequenceCompareTo(other.Key.Span) < 0
        : (Phase, Created).CompareTo((other.Phase, other.Created)) < 0;

    private static int PhaseOf(PlanStep step) => step switch
    {
        _ when IsLate(step) => 2,
        { Then: null } => 0,
        _ => 1,
    };
}
