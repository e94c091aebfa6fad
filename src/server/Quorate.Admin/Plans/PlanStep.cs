using Google.Protobuf;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>What the plan of an undo, an import, a copy or a rename does with one key.</summary>
/// <param name="Now">The key in the cluster; null if it does not exist.</param>
/// <param name="Then">The key as the plan leaves it; null if it is deleted.</param>
/// <param name="HasLeaseEnded">Whether the lease of <paramref name="Then"/> cannot be used any more.</param>
internal sealed record PlanStep(PlanAction Action, KeyValue? Now, KeyValue? Then, bool HasLeaseEnded = false)
{
    /// <summary>
    /// The lease ID that an imported key gets if the file says that it had a lease. The real ID is unknown or means nothing in
    /// this cluster.
    /// </summary>
    public const long ForeignLease = long.MinValue;

    /// <summary>
    /// Another key that must be unchanged for this step to be written: the source of a copy, or the copy of a key that a rename
    /// deletes or that the way back creates again.
    /// </summary>
    public KeyValue? Guard { get; init; }

    /// <summary>
    /// Another key that must have this value for the step to be written: the old name of a renamed key, whose copy is reverted.
    /// Its revision cannot be the condition, because the same plan may have to write it first.
    /// </summary>
    public KeyValue? Heir { get; init; }

    public ByteString Key => (Now ?? Then)!.Key;

    public bool Writes => Action is PlanAction.Create or PlanAction.Update or PlanAction.Delete;

    /// <summary>Returns the step as it waits to be written. Its conditions need no values, which may be large.</summary>
    public PlanStep WithoutOldValues() => this with { Now = WithoutValue(Now), Guard = WithoutValue(Guard) };

    private static KeyValue? WithoutValue(KeyValue? pair) =>
        pair is { Value.IsEmpty: false } ? new(pair) { Value = ByteString.Empty } : pair;
}
