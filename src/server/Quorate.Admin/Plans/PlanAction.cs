namespace Quorate.Admin.Plans;

/// <summary>What a plan does with a key, or why it skips the key.</summary>
internal enum PlanAction
{
    Create,
    Update,
    Delete,

    /// <summary>Skipped: the key was changed after the last revision that is to be undone, or after the plan was made.</summary>
    SkipChanged,

    /// <summary>Skipped: the lease that the key would be written with has ended, or belongs to another cluster.</summary>
    SkipLeaseEnded,

    /// <summary>Skipped: even a transaction that writes only this key exceeds the cluster's limit for a request.</summary>
    SkipTooLarge,

    /// <summary>Skipped: the user may not write the key, or another key of its lease.</summary>
    SkipDenied,

    /// <summary>Skipped: the key has a lease, here or where its value comes from, or it is a released lock.</summary>
    SkipLeased,

    /// <summary>Skipped: the key is the copy that a rename has made, and the old name does not get its value back.</summary>
    SkipOnlyCopy,

    /// <summary>Skipped: the key is the old name of a renamed key, which somebody has deleted under its new name.</summary>
    SkipCopyDeleted,
}
