namespace Quorate.Admin.Plans;

/// <summary>
/// The wording and the one rule in which the commands with a plan differ. A plan is a list of keys to create, update, delete or
/// skip, and they share the code that reviews, shows and writes it.
/// </summary>
/// <param name="Command">The name of the command.</param>
/// <param name="Source">Where the new values are, as in "made permanent, as in the file".</param>
/// <param name="WhyNoLease">Why a key cannot keep its lease, in words that continue "because the lease".</param>
internal sealed record PlanKind(string Command, string Source, string WhyNoLease)
{
    public static readonly PlanKind Undo = new("undo", "at that revision", "has ended")
    {
        SpaceAdvice = PlanCapacityCheck.CompactionWarning,
        IsStrict = false,
    };

    public static readonly PlanKind Import = new("import", "in the file", "cannot be imported");

    public static readonly PlanKind Copy = new("copy", "under the old name", "cannot be copied")
    {
        KubernetesAdvice = "Kubernetes cannot use an object under another name.",
    };

    public static readonly PlanKind Rename = Copy with
    {
        Command = "rename",
        SpaceAdvice = $"A rename needs room for both names. {Copy.SpaceAdvice}",
    };

    /// <summary>The way back from any of the others.</summary>
    public static readonly PlanKind Reverse = Undo with { Command = "revert", Source = "before the plan" };

    /// <summary>The advice if the writes would exceed the cluster's quota or a limit.</summary>
    public string SpaceAdvice { get; private init; } = "`etcdctl du` shows what uses the space";

    public string KubernetesAdvice { get; private init; } = KubernetesKeys.Advice;

    /// <summary>
    /// Whether a key that is too large or has changed stops the whole plan. An undo skips such a key instead, so that it restores
    /// as much as it can.
    /// </summary>
    public bool IsStrict { get; private init; } = true;
}
