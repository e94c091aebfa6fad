namespace Quorate.Replication.Queues;

/// <summary>
/// Classifies proposals by their origin and cost. Proposals of the same caller and kind enter the log in order, but they do not
/// wait behind that caller's proposals of another kind.
/// </summary>
internal enum ProposalQueueClass
{
    /// <summary>
    /// A request of the member itself, such as an alarm or a checkpoint of leases, or a change of the membership.
    /// </summary>
    Own,

    /// <summary>The revocation of an expired lease.</summary>
    Expiry,

    Small,

    Medium,

    Large,

    /// <summary>
    /// A request whose size says nothing about the time that applying it takes, such as the deletion of a range.
    /// </summary>
    OpenEnded,
}
