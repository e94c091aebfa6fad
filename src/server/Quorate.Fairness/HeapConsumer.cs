namespace Quorate.Fairness;

/// <summary>
/// The parts of a member that hold memory, in order of priority. In the <see cref="HeapPlan"/>, each part gets a share of what
/// the parts before it leave free, so the later ones shrink first.
/// </summary>
internal enum HeapConsumer
{
    /// <summary>The key index, with all revisions and tombstones.</summary>
    Keys,

    /// <summary>Leases and their lists of keys.</summary>
    Leases,

    /// <summary>Users and roles. This and the parts before it are the data, which every member must keep.</summary>
    Users,

    /// <summary>Simple authentication tokens. When they exceed their limit, old tokens are invalidated.</summary>
    Tokens,

    /// <summary>
    /// Client connections, without their calls. When they reach their limit, new connections wait. When
    /// <c>HeapPlan.ClientRoom</c> becomes negative, some are closed.
    /// </summary>
    Connections,

    /// <summary>
    /// The half of the watchers' memory that is not charged to the <see cref="MemoryBudget"/>. This part needs no limit of its
    /// own, because the budget limits the other half.
    /// </summary>
    Watchers,

    /// <summary>The requests, responses and queued events that the <see cref="MemoryBudget"/> counts.</summary>
    Calls,

    /// <summary>Changes that are applied but not yet committed to the database. At their limit, the applier waits.</summary>
    Batches,

    /// <summary>
    /// The Raft log entries in memory. At their limit old entries are dropped, and a member that lags further behind needs a
    /// snapshot.
    /// </summary>
    Log,

    /// <summary>Old states of the store that only slow readers still use. At the limit, those readers are ended.</summary>
    OldStates,

    /// <summary>
    /// Changes that are not yet dispatched to watchers, and the history that is cached for them. At their limit, watchers read
    /// from the database.
    /// </summary>
    Events,
}
