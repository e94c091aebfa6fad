namespace Quorate;

/// <summary>Which of etcd's errors an <see cref="EtcdException"/> is. New kinds are added at the end.</summary>
public enum EtcdErrorKind
{
    /// <summary>None of the errors below. <see cref="EtcdException.Code"/> and the message say more.</summary>
    Other,

    /// <summary>A request, comparison or transaction operation has an empty key.</summary>
    EmptyKey,

    /// <summary>
    /// A put uses ignore_value or ignore_lease, but the key does not exist. Also: a transaction contains an empty operation.
    /// </summary>
    KeyNotFound,

    /// <summary>A put uses ignore_value and also has a value.</summary>
    ValueIsProvided,

    /// <summary>A put uses ignore_lease and also has a lease.</summary>
    LeaseIsProvided,

    /// <summary>A transaction has more operations than the flag --max-txn-ops allows.</summary>
    TooManyOperations,

    /// <summary>A transaction writes the same key twice.</summary>
    DuplicateKey,

    /// <summary>The metadata field "client-api-version" is not valid UTF-8.</summary>
    InvalidClientApiVersion,

    /// <summary>A range request has an undefined sort order or sort target.</summary>
    InvalidSortOption,

    /// <summary>
    /// A read requests a revision that was compacted, or a compaction is at or below the last one. Also the reason for cancelling
    /// a watch with a negative start revision.
    /// </summary>
    Compacted,

    /// <summary>A read or a compaction requests a revision above the current one.</summary>
    FutureRevision,

    /// <summary>Writes are refused, because the database has reached its quota, or a member lacks disk space or memory.</summary>
    NoSpace,

    /// <summary>A request, such as a put or a revocation, refers to a lease that does not exist.</summary>
    LeaseNotFound,

    /// <summary>A lease is granted with an id that is in use.</summary>
    LeaseExists,

    /// <summary>A lease is granted for more than 9,000,000,000 seconds.</summary>
    LeaseTtlTooLarge,

    /// <summary>The status of a watch stream that the client has cancelled.</summary>
    WatchCanceled,

    /// <summary>A member is added with an id that already exists.</summary>
    MemberExists,

    /// <summary>A member is added or updated with peer URLs that another member uses.</summary>
    PeerUrlsExist,

    /// <summary>
    /// A change of members is refused because too few of the others have started, so the cluster could lose its quorum. Also: the
    /// last voter is to be removed.
    /// </summary>
    NotEnoughStartedMembers,

    /// <summary>A member is added or updated with malformed URLs.</summary>
    MemberUrlsInvalid,

    /// <summary>There is no member with the given id, or it was removed.</summary>
    MemberNotFound,

    /// <summary>The member to promote is not a learner.</summary>
    MemberNotLearner,

    /// <summary>The learner cannot be promoted yet, usually because it has not received enough of the leader's log.</summary>
    LearnerNotReady,

    /// <summary>The cluster already has as many learners as the flag --max-learners allows.</summary>
    TooManyLearners,

    /// <summary>A request comes from a member of another cluster.</summary>
    ClusterIdMismatch,

    /// <summary>A write is larger than the flag --max-request-bytes allows.</summary>
    RequestIsTooLarge,

    /// <summary>
    /// A write is refused, because the member has had more than 5,000 committed entries left to apply for an election timeout.
    /// Retry later, or at another member.
    /// </summary>
    TooManyRequests,

    /// <summary>Authentication cannot be enabled, because there is no user "root".</summary>
    RootUserNotExist,

    /// <summary>Authentication cannot be enabled, because the user "root" does not have the role "root".</summary>
    RootRoleNotGranted,

    /// <summary>A user is added with a name that exists.</summary>
    UserExists,

    /// <summary>Authentication is enabled and the request identifies no user. Also: a user is added with an empty name.</summary>
    UserNameEmpty,

    /// <summary>There is no user with the given name.</summary>
    UserNotFound,

    /// <summary>A role is added with a name that exists.</summary>
    RoleExists,

    /// <summary>There is no role with the given name.</summary>
    RoleNotFound,

    /// <summary>A role is added with an empty name.</summary>
    RoleNameEmpty,

    /// <summary>A login is refused, usually because the user name or the password is wrong.</summary>
    AuthenticationFailed,

    /// <summary>A request to grant a permission to a role contains no permission.</summary>
    PermissionNotGiven,

    /// <summary>The user lacks the permission for the key range, or is not an administrator.</summary>
    PermissionDenied,

    /// <summary>A role is revoked from a user who does not have it.</summary>
    RoleNotGranted,

    /// <summary>A permission is revoked from a role that does not have it.</summary>
    PermissionNotGranted,

    /// <summary>A user authenticates although authentication is disabled.</summary>
    AuthNotEnabled,

    /// <summary>The authentication token is unknown or has expired.</summary>
    InvalidAuthToken,

    /// <summary>
    /// While authentication is enabled, the request would delete the root user or role, or revoke that role from that user. Also:
    /// a permission is granted for an invalid key range.
    /// </summary>
    InvalidAuthManagement,

    /// <summary>Users, roles or permissions have changed since the token was issued, or during the call.</summary>
    AuthOldRevision,

    /// <summary>
    /// There is no leader, and the call needs one: it has the metadata "hasleader: true", or must be forwarded to the leader, as
    /// the renewal of a lease must. Also: a follower refuses a call while it waits for free disk space.
    /// </summary>
    NoLeader,

    /// <summary>A member that is not the leader received a request that only the leader can handle.</summary>
    NotLeader,

    /// <summary>
    /// The leader changed during a call that depends on it, such as reading the remaining time of a lease, or a linearizable read
    /// in Go etcd.
    /// </summary>
    LeaderChanged,

    /// <summary>The version of the cluster is too old for the request, or not yet known.</summary>
    NotCapable,

    /// <summary>The server is shutting down.</summary>
    ServerStopped,

    /// <summary>A request, such as a write or a linearizable read, was not finished within the member's time limit.</summary>
    TimedOut,

    /// <summary>
    /// The outcome of a write is unknown, because the leader changed: the write was sent to a former leader, or it timed out
    /// after starting shortly before the present leader was elected.
    /// </summary>
    TimedOutDueToLeaderFailure,

    /// <summary>
    /// A write timed out, and for some or all of its wait the member had no connection to the leader or, if it is the leader, to
    /// a quorum.
    /// </summary>
    TimedOutDueToConnectionLost,

    /// <summary>
    /// A member needed more than one second to apply committed entries that a call had to see, such as the renewal of a lease.
    /// </summary>
    TimedOutWaitingForApply,

    /// <summary>A change of members or of the leader is refused, because too few members are active for a quorum.</summary>
    UnhealthyCluster,

    /// <summary>Writes are refused, because the members' data differ (alarm CORRUPT).</summary>
    CorruptCluster,

    /// <summary>
    /// The member is a learner of Go etcd. It serves only a few calls, such as serializable reads, the status and snapshots.
    /// </summary>
    NotSupportedForLearner,

    /// <summary>Leadership cannot be transferred to the given member.</summary>
    BadLeaderTransferee,

    /// <summary>The target version of a downgrade is malformed.</summary>
    WrongDowngradeTargetVersionFormat,

    /// <summary>The cluster cannot be downgraded to the given version.</summary>
    InvalidDowngradeTargetVersion,

    /// <summary>The version of the cluster is not yet known, so it cannot be downgraded.</summary>
    ClusterVersionNotFoundDuringDowngrade,

    /// <summary>Another downgrade is in progress.</summary>
    ClusterHasADowngradeJobInProgress,

    /// <summary>There is no downgrade to cancel. etcd 3.6 and later report success instead.</summary>
    NoInflightDowngradeJob,

    /// <summary>The client has cancelled a write (etcd 3.7 and later).</summary>
    RequestCanceled,

    /// <summary>The deadline of the call was exceeded, for cases in which gRPC itself does not report that.</summary>
    ContextDeadlineExceeded,

    /// <summary>
    /// The request would exceed a limit of its user or of a prefix, and had no effect. The message names the limit. Only Quorate
    /// has such limits.
    /// </summary>
    LimitExceeded,

    /// <summary>
    /// The member serves no clients, because its keys differ from those of a majority. The call had no effect, and another member
    /// can serve it. The message says where the difference began. Only Quorate has this error.
    /// </summary>
    MemberDiverged,

    /// <summary>
    /// A request or a response exceeds the size limit of gRPC messages at a member or a proxy. For requests, a member also has a
    /// lower limit: see <see cref="RequestIsTooLarge"/>.
    /// </summary>
    MessageIsTooLarge,

    /// <summary>The key of a caller that held or waited for a lock was deleted, usually because its lease has ended.</summary>
    SessionExpired,
}
