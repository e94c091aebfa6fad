namespace Quorate;

/// <summary>The things in a cluster that can need attention. New kinds are added at the end.</summary>
public enum ConcernKind
{
    /// <summary>There is no leader, and fewer than a majority of the voters are up.</summary>
    NoQuorum,

    /// <summary>There is no leader, although a majority of the voters is up; or no voter responds to the observer.</summary>
    NoLeader,

    /// <summary>A member that has run before is not up.</summary>
    MemberDown,

    /// <summary>A member was added, and has never started or has not finished joining.</summary>
    NeverStarted,

    /// <summary>An alarm is active, so that writes are refused.</summary>
    Alarm,

    /// <summary>A learner is up, and has not been promoted.</summary>
    LearnerWaits,

    /// <summary>The number of voters is even. One voter fewer would survive as many failures.</summary>
    EvenVoters,

    /// <summary>The members have different quotas. The smallest one stops the writes of all.</summary>
    QuotasDiffer,

    /// <summary>A member serves no clients, because its keys differ from those of a majority.</summary>
    Diverged,

    /// <summary>
    /// The database has reached half of its quota, most of its revisions are history, and it was never compacted, or not for two
    /// hours.
    /// </summary>
    NotCompacted,

    /// <summary>The disk of a member has less than 256 MiB of free space.</summary>
    DiskLow,

    /// <summary>A member gives advice that has no kind of its own, or one that only a later release knows.</summary>
    Other,

    /// <summary>Members differ in a setting that should be the same on all, such as automatic compaction.</summary>
    SettingsDiffer,

    /// <summary>
    /// A member with --join could not add itself again if it lost its disk, or the limit of learners lets nobody join.
    /// </summary>
    CannotRejoin,

    /// <summary>
    /// A member is waiting to join the cluster, or to have its new peer URL stored, or spares cannot fill a vacancy yet.
    /// </summary>
    JoinWaits,

    /// <summary>A member is running, but another one cannot connect to its peer URL.</summary>
    PeerUnreachable,

    /// <summary>An endpoint of the client, the peer URL of a member, or a URL of --join leads to another cluster.</summary>
    OtherCluster,

    /// <summary>An endpoint of the client does not respond, and is not the URL of a member that is down.</summary>
    SilentEndpoint,

    /// <summary>The data directory of a running member was deleted, or a disk was mounted over it.</summary>
    DirectoryReplaced,

    /// <summary>A certificate or a CA in use is near the end of its lifetime.</summary>
    CertificateExpiring,

    /// <summary>A certificate or a CA has expired. Open connections continue, but new ones fail.</summary>
    CertificateExpired,

    /// <summary>
    /// A TLS file or the cluster secret was replaced by one that is damaged or cannot be used with the other files.
    /// </summary>
    TlsFileInvalid,

    /// <summary>The rotation of the cluster secret waits for its next step.</summary>
    SecretRotation,

    /// <summary>Members have cluster secrets that do not trust each other, so new connections between them fail.</summary>
    SecretMismatch,

    /// <summary>
    /// A cluster with a secret still accepts plain HTTP, or has authentication disabled. Or a port of a member admits anybody,
    /// although its TLS settings suggest otherwise.
    /// </summary>
    Unprotected,

    /// <summary>Syncs of a member's write-ahead log take more than 100 ms for over a tenth of the time.</summary>
    SlowDisk,

    /// <summary>Round trips between two members keep taking more than 200 ms and more than two heartbeat intervals.</summary>
    SlowLink,

    /// <summary>There is a leader, but writes do not complete.</summary>
    NoProgress,

    /// <summary>
    /// A part of a member, such as the applier, has pending work but makes no progress, so that the member fails its readiness
    /// probe.
    /// </summary>
    MemberStalled,

    /// <summary>A voter does not respond. The text says when a spare will replace it, or what prevents that.</summary>
    ReplacementPending,

    /// <summary>The cluster would lose its quorum if one of its zones failed.</summary>
    ZoneCritical,

    /// <summary>
    /// Keys, revisions, leases and users take most of the memory that a member has for them. Writes may soon be refused.
    /// </summary>
    MemoryLow,

    /// <summary>A member works, but nothing reads its diagnostic log.</summary>
    LogStalled,

    /// <summary>A member has skipped a log entry that it cannot read, so it may lack a write that other members have.</summary>
    EntrySkipped,

    /// <summary>A prefix has reached its limit of bytes or keys, or a user that of reads, so that calls are refused.</summary>
    LimitReached,
}
