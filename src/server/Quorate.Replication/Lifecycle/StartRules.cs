namespace Quorate.Replication.Lifecycle;

/// <summary>
/// Decides what kind of start this is, for a member and for the tools that judge a data directory. It is a pure function, and
/// docs/internals/lifecycle.md has it as a table. A host that is asked can also forbid a start; see
/// <see cref="RivalClusterRules"/>.
/// </summary>
internal static class StartRules
{
    public static StartKind Decide(StartFacts facts) => facts switch
    {
        { HasLog: false, IsEnrolled: true } => StartKind.Enrol,
        { HasLog: false, JoinsExisting: true } => StartKind.JoinExisting,
        { HasLog: false } => StartKind.Found,

        // A forced recovery lifts a fence, and needs no exact list of the members, because it removes them.
        { IsFenced: true, ObeysForceFlag: false } => StartKind.RefuseFenced,
        { IsOfNewerVersion: true } => StartKind.RefuseNewerVersion,
        { WouldLoseV2Keys: true } => StartKind.RefuseV2Keys,
        { HasUnconfirmedMembers: true, ObeysForceFlag: false } => StartKind.RefuseUnconfirmedMembers,
        { HasLostLogEnd: true } => StartKind.RefuseLostLogEnd,
        { ListsFormerMembers: true, HasRunQuorate: false, ObeysForceFlag: false } => StartKind.RefuseFormerMembers,

        // A flag that is set for the second start in a row may have been forgotten, so it must lose nothing.
        { ObeysForceFlag: true, IsFlagSpent: true, ForcingIsLossless: false } => StartKind.RefuseSpentFlag,
        { ObeysForceFlag: true, IsRemoved: true } => StartKind.RefuseForcingRemoved,
        { ObeysForceFlag: true } => StartKind.Force,

        { CanFinishFirstStart: true, JoinsExisting: true } => StartKind.JoinExisting,
        { CanFinishFirstStart: true } => StartKind.Found,
        _ => StartKind.Restart,
    };
}

/// <summary>What a start knows. A fact that it has not found out yet is false, and then causes no refusal.</summary>
internal readonly record struct StartFacts
{
    /// <summary>Whether the member has --initial-cluster-state=existing, and no --join.</summary>
    public bool JoinsExisting { get; init; }

    public bool HasForceFlag { get; init; }

    /// <summary>Whether this process has made an earlier attempt to run the member.</summary>
    public bool IsRetry { get; init; }

    public bool HasLog { get; init; }

    /// <summary>Whether the database was lost, and another member has just sent its own.</summary>
    public bool IsRepaired { get; init; }

    /// <summary>Whether an earlier run has recorded a reason why the member must not start.</summary>
    public bool IsFenced { get; init; }

    /// <summary>Whether the data is of a newer version of etcd than the member emulates.</summary>
    public bool IsOfNewerVersion { get; init; }

    /// <summary>Whether there is data of the v2 API, which the operator has not given up.</summary>
    public bool WouldLoseV2Keys { get; init; }

    /// <summary>Whether the last snapshot's file is lost, and the log does not confirm the members in the database.</summary>
    public bool HasUnconfirmedMembers { get; init; }

    /// <summary>Whether the database is ahead of the log, which has then lost acknowledged entries.</summary>
    public bool HasLostLogEnd { get; init; }

    /// <summary>Whether the database lists members that Raft does not have. They would count as voters that are down.</summary>
    public bool ListsFormerMembers { get; init; }

    /// <summary>Whether Quorate has made the last commit, or has written <c>member/history</c>.</summary>
    public bool HasRunQuorate { get; init; }

    /// <summary>Whether the last start had --force-new-cluster too, as <c>member/forced</c> records.</summary>
    public bool IsFlagSpent { get; init; }

    /// <summary>Whether the database or the log removes this member.</summary>
    public bool IsRemoved { get; init; }

    /// <summary>Whether this member is the only one at the end of its log.</summary>
    public bool IsAlone { get; init; }

    /// <summary>Whether no quorum can exist without this member, by its applied configuration and each later one.</summary>
    public bool IsInEveryQuorum { get; init; }

    /// <summary>Whether anything listens at the peer URL of another member, or <c>member/forced</c> records that.</summary>
    public bool IsPeerRunning { get; init; }

    /// <summary>Whether a running cluster at the URLs of --join lists this member.</summary>
    public bool IsEnrolled { get; init; }

    /// <summary>Whether the first start was interrupted after it had created the log, and the settings lead to its ids.</summary>
    public bool CanFinishFirstStart { get; init; }

    /// <summary>
    /// Whether --force-new-cluster applies to this start. It is an order for one start: a retry may come months later, when the
    /// cluster has other members again. And if another member has just sent its database, the cluster may be serving, so a
    /// recovery would drop the writes that it has acknowledged since.
    /// </summary>
    public bool ObeysForceFlag => HasForceFlag && HasLog && !IsRetry && !IsRepaired;

    /// <summary>
    /// Whether a recovery keeps every acknowledged write. A member that is in every quorum has them all, unless its peer was
    /// forced meanwhile. So a peer that runs forbids the recovery, whatever it says. So does a fence, which may record that
    /// this member has lost entries.
    /// </summary>
    public bool ForcingIsLossless => IsAlone || (IsInEveryQuorum && !IsPeerRunning && !IsFenced);
}
