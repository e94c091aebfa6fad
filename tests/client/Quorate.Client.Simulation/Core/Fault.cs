namespace Quorate.Client.Simulation.Core;

/// <summary>The kinds of faults that the simulation injects. Each run enables a random subset.</summary>
internal enum Fault
{
    /// <summary>A request reaches its member late, even if the client has already cancelled or retried it.</summary>
    LateRequests,
    LateAnswers,

    /// <summary>A member executes a request, but the response never arrives.</summary>
    LostAnswers,

    /// <summary>The connections of a client program break. Requests that it has already sent may still arrive.</summary>
    BrokenConnections,

    /// <summary>
    /// For a while, all messages between a client program and some or all members are dropped without an error.
    /// </summary>
    SilentLinks,

    /// <summary>For a while, every connection attempt of a client program is refused.</summary>
    RefusedConnections,
    PausedMember,
    KilledMember,

    /// <summary>A member is disconnected from its peers, but not from the clients.</summary>
    IsolatedMember,
    DeletedKey,
    RevokedLease,
    Compaction,
    QuotaAlarm,
    Restore,

    /// <summary>
    /// A configuration value in etcd is set to malformed text, so that a client program throws when it handles the change.
    /// </summary>
    MistypedSetting,

    /// <summary>
    /// A background service that runs only on the elected leader fails with the timeout exception of an HttpClient.
    /// </summary>
    FailingWorker,
}
