using Quorate.Admin.Exports;
using Quorate.Admin.Undo;

namespace Quorate.Tools.Undo;

/// <summary>
/// The wording and the one rule in which the commands with a plan differ. A plan is a list of keys to create, update, delete or
/// skip, and they share the code that shows and writes it.
/// </summary>
/// <param name="Command">The name of the command.</param>
/// <param name="Source">Where the new values are, as in "made permanent, as in the file".</param>
/// <param name="WhyNoLease">Why a key cannot keep its lease, in words that continue "because the lease".</param>
/// <param name="SpaceAdvice">The advice to print if the writes would exceed the cluster's quota or a limit.</param>
/// <param name="IsStrict">
/// Whether a key that is too large or has changed stops the whole plan. An undo skips such a key instead, so that it restores as
/// much as it can.
/// </param>
internal sealed record PlanKind(string Command, string Source = "", string WhyNoLease = "",
    string SpaceAdvice = ImportPlanner.SpaceAdvice, bool IsStrict = true)
{
    public static readonly PlanKind Undo =
        new("undo", "at that revision", "has ended", UndoCapacityCheck.CompactionWarning, IsStrict: false);

    public static readonly PlanKind Import = new("import", "in the file", "cannot be imported");
    public static readonly PlanKind Copy = new("copy");
    public static readonly PlanKind Rename = new("rename");
}
