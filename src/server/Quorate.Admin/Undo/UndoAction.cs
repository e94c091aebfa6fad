namespace Quorate.Admin.Undo;

/// <summary>What an undo does with a key, or why it skips the key.</summary>
internal enum UndoAction
{
    Create,
    Update,
    Delete,

    /// <summary>Skipped: the key has a later change, which is not to be undone or was not shown.</summary>
    SkipChanged,

    /// <summary>Skipped: the lease that the key had has ended.</summary>
    SkipLeaseEnded,

    /// <summary>Skipped: the value and the condition together exceed the cluster's limit for a request.</summary>
    SkipTooLarge,

    /// <summary>The user may not write the key, or another key of its lease.</summary>
    SkipDenied,

    /// <summary>Skipped by an import: the key has a lease in the file or in the cluster.</summary>
    SkipLeased,
}
