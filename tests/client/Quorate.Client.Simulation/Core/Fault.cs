namespace Quorate.Client.Simulation.Core;

/// <summary>The kinds of faults. Each run has a random selection of them.</summary>
internal enum Fault
{
    /// <summary>A request reaches its member late, even if the client has already cancelled or retried it.</summary>
    LateRequests,
    LateAnswers,

    /// <summary>A member executes a request, but the response never arrives.</summary>
    LostAnswers,

    /// <summary>The connections of a program break. Requests that it has sent may still arrive.</summary>
    BrokenConnections,

    /// <summary>
    /// For a while, all messages between a client program and some or all members are dropped without an error.
    /// </summary>
    SilentLinks,

    /// <summary>For a while, all connections of a program are refused.</summary>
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

    /// <summary>A setting is changed to a value that makes its subscriber throw an exception.</summary>
    MistypedSetting,

    /// <summary>An elected worker fails with the timeout exception of an HttpClient.</summary>
    FailingWorker,
}
