namespace Quorate.Admin.Undo;

/// <summary>What an undo does with a key, or why it skips the key.</summary>
internal enum UndoAction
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

    /// <summary>Skipped: the key has a lease in the cluster or in the file of an import, or it is a released lock.</summary>
    SkipLeased,
}
