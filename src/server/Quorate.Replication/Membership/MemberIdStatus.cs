namespace Quorate.Replication.Membership;

/// <summary>What a member knows about the status of a member id.</summary>
internal enum MemberIdStatus
{
    /// <summary>The id is not listed. It may have been removed, or added by an entry that is not applied here yet.</summary>
    Unlisted,

    /// <summary>The id belongs to a member that is not known to have run.</summary>
    Added,

    /// <summary>
    /// The member has published its name and client URLs, so it has run, and may have voted and acknowledged entries.
    /// </summary>
    Started,

    Removed,
}
