namespace Quorate.Fairness;

/// <summary>What holds memory in a member. The later a part is, the sooner it gives way in the <see cref="HeapPlan"/>.</summary>
internal enum HeapPart
{
    /// <summary>The key index, with all revisions and tombstones.</summary>
    Keys,

    /// <summary>Leases and their lists of keys.</summary>
    Leases,

    /// <summary>Users and roles. This and the parts before it are the data, which every member must keep.</summary>
    Users,

    /// <summary>Simple tokens. Beyond their limit, old ones end.</summary>
    Tokens,

    /// <summary>Client connections, without their calls. At their limit, new ones wait. Beyond it, some are closed.</summary>
    Connections,

    /// <summary>What watchers take beyond their charge in the <see cref="MemoryBudget"/>, which limits them.</summary>
    Watchers,

    /// <summary>The <see cref="MemoryBudget"/>.</summary>
    Calls,

    /// <summary>Applied changes until they are committed. At their limit, the applier waits.</summary>
    Batches,

    /// <summary>Raft's entries. At their limit, lagging members need a snapshot.</summary>
    Log,

    /// <summary>What only slow readers keep. At its limit, they are ended.</summary>
    OldStates,

    /// <summary>Undispatched changes and cached history. At their limit, watchers read from the database.</summary>
    Events,
}
