using Quorate.Admin.Plans;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Moving;

/// <summary>A key that is copied or renamed, and its destination.</summary>
/// <param name="Now">The destination as it is; null if it does not exist.</param>
/// <param name="Then">The source under its new name.</param>
internal sealed record MovedKey(KeyMove Move, KeyValue Source, KeyValue? Now, KeyValue Then)
{
    /// <summary>Whether a copy leaves the key alone, because it may be the lock or registration of a running program.</summary>
    public bool IsSkipped => !Move.IsRename && !Move.Leases.Writes && (Source.Lease != 0 || Now is { Lease: not 0 });

    /// <summary>
    /// Whether the destination already has the value and the lease, as after an interrupted run. If the lease cannot be copied,
    /// the value is enough.
    /// </summary>
    public bool IsCopied => Now?.Value == Then.Value && (LosesLease || Now.Lease == Then.Lease);

    /// <summary>Writes the destination, provided that the source still has that value.</summary>
    public PlanStep Copy => new(Action, Now, Then, LosesLease) { Guard = Source };

    /// <summary>Deletes the source, provided that the destination is still as it was read.</summary>
    public PlanStep Deletion => new(PlanAction.Delete, Source, null) { Guard = Now ?? Then };

    /// <summary>The steps that a plan has for this key.</summary>
    public IEnumerable<PlanStep> Steps => (IsCopied && !IsSkipped, Move.IsRename) switch
    {
        (false, false) => [Copy],
        (false, true) => [Copy, Deletion],
        (true, true) => [Deletion],
        _ => [],
    };

    private bool LosesLease => !Move.IsRename && Source.Lease != 0;

    private PlanAction Action => this switch
    {
        { IsSkipped: true } => PlanAction.SkipLeased,
        { Now: null } => PlanAction.Create,
        _ => PlanAction.Update,
    };

    /// <summary>
    /// Whether somebody has written the source after a revision, or another value to the destination. The owner of a skipped key
    /// may write it at any time.
    /// </summary>
    public bool HasChangedAfter(long revision) =>
        !IsSkipped && (Source.ModRevision > revision || (!IsCopied && Now?.ModRevision > revision));
}
