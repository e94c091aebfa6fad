using Grpc.Core;

namespace Quorate.Protocol;

/// <summary>
/// etcd's errors with their exact texts and gRPC status codes (spec 02 §13). Each property creates a new exception.
/// </summary>
public static class EtcdErrors
{
    /// <summary>A request, comparison or transaction operation has an empty key.</summary>
    public static EtcdException EmptyKey => new(StatusCode.InvalidArgument, "etcdserver: key is not provided");

    /// <summary>
    /// A put uses ignore_value or ignore_lease, but the key does not exist. Also: a transaction contains an empty operation.
    /// </summary>
    public static EtcdException KeyNotFound => new(StatusCode.InvalidArgument, "etcdserver: key not found");

    /// <summary>A put uses ignore_value and also has a value.</summary>
    public static EtcdException ValueIsProvided => new(StatusCode.InvalidArgument, "etcdserver: value is provided");

    /// <summary>A put uses ignore_lease and also has a lease.</summary>
    public static EtcdException LeaseIsProvided => new(StatusCode.InvalidArgument, "etcdserver: lease is provided");

    /// <summary>A transaction has more operations than the flag --max-txn-ops allows.</summary>
    public static EtcdException TooManyOperations => new(StatusCode.InvalidArgument,
        "etcdserver: too many operations in txn request");

    /// <summary>A transaction writes the same key twice.</summary>
    public static EtcdException DuplicateKey => new(StatusCode.InvalidArgument, "etcdserver: duplicate key given in txn request");

    /// <summary>The metadata field "client-api-version" is not valid UTF-8.</summary>
    public static EtcdException InvalidClientApiVersion => new(StatusCode.InvalidArgument,
        "etcdserver: invalid client api version");

    /// <summary>A range request has an undefined sort order or sort target.</summary>
    public static EtcdException InvalidSortOption => new(StatusCode.InvalidArgument, "etcdserver: invalid sort option");

    /// <summary>
    /// A read requests a revision that was compacted, or a compaction is at or below the last one. Also the reason for cancelling
    /// a watch with a negative start revision.
    /// </summary>
    public static EtcdException Compacted => new(StatusCode.OutOfRange, "etcdserver: mvcc: required revision has been compacted");

    /// <summary>A read or a compaction requests a revision above the current one.</summary>
    public static EtcdException FutureRevision => new(StatusCode.OutOfRange,
        "etcdserver: mvcc: required revision is a future revision");

    /// <summary>The database has reached its quota, so that writes are refused.</summary>
    public static EtcdException NoSpace => new(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded");

    /// <summary>A put or a revocation refers to a lease that does not exist.</summary>
    public static EtcdException LeaseNotFound => new(StatusCode.NotFound, "etcdserver: requested lease not found");

    /// <summary>A lease is granted with an id that is in use.</summary>
    public static EtcdException LeaseExists => new(StatusCode.FailedPrecondition, "etcdserver: lease already exists");

    /// <summary>A lease is granted for more than 9,000,000,000 seconds.</summary>
    public static EtcdException LeaseTtlTooLarge => new(StatusCode.OutOfRange, "etcdserver: too large lease TTL");

    /// <summary>The status of a watch stream that the client has cancelled.</summary>
    public static EtcdException WatchCanceled => new(StatusCode.Cancelled, "etcdserver: watch canceled");

    /// <summary>A member is added with an id that already exists.</summary>
    public static EtcdException MemberExists => new(StatusCode.FailedPrecondition, "etcdserver: member ID already exist");

    /// <summary>A member is added or updated with peer URLs that another member uses.</summary>
    public static EtcdException PeerUrlsExist => new(StatusCode.FailedPrecondition, "etcdserver: Peer URLs already exists");

    /// <summary>
    /// A change of members is refused because too few of the others have started, so the cluster could lose its quorum.
    /// </summary>
    public static EtcdException NotEnoughStartedMembers => new(StatusCode.Unknown,
        "etcdserver: re-configuration failed due to not enough started members");

    /// <summary>A member is added or updated with malformed URLs.</summary>
    public static EtcdException MemberUrlsInvalid => new(StatusCode.InvalidArgument, "etcdserver: given member URLs are invalid");

    /// <summary>There is no member with the given id, or it was removed.</summary>
    public static EtcdException MemberNotFound => new(StatusCode.NotFound, "etcdserver: member not found");

    /// <summary>The member to promote is not a learner.</summary>
    public static EtcdException MemberNotLearner => new(StatusCode.FailedPrecondition,
        "etcdserver: can only promote a learner member");

    /// <summary>The learner to promote has not yet received enough of the leader's log.</summary>
    public static EtcdException LearnerNotReady => new(StatusCode.FailedPrecondition,
        "etcdserver: can only promote a learner member which is in sync with leader");

    /// <summary>The cluster already has as many learners as the flag --max-learners allows.</summary>
    public static EtcdException TooManyLearners => new(StatusCode.FailedPrecondition,
        "etcdserver: too many learner members in cluster");

    /// <summary>A request comes from a member of another cluster.</summary>
    public static EtcdException ClusterIdMismatch => new(StatusCode.FailedPrecondition, "etcdserver: cluster ID mismatch");

    /// <summary>A write is larger than the flag --max-request-bytes allows.</summary>
    public static EtcdException RequestIsTooLarge => new(StatusCode.InvalidArgument, "etcdserver: request is too large");

    /// <summary>More than 5,000 committed entries are not yet applied, so that new writes are refused.</summary>
    public static EtcdException TooManyRequests => new(StatusCode.Unknown, "etcdserver: too many requests");

    /// <summary>Authentication cannot be enabled, because there is no user "root".</summary>
    public static EtcdException RootUserNotExist => new(StatusCode.FailedPrecondition, "etcdserver: root user does not exist");

    /// <summary>Authentication cannot be enabled, because the user "root" does not have the role "root".</summary>
    public static EtcdException RootRoleNotGranted => new(StatusCode.FailedPrecondition,
        "etcdserver: root user does not have root role");

    /// <summary>A user is added with a name that exists.</summary>
    public static EtcdException UserExists => new(StatusCode.FailedPrecondition, "etcdserver: user name already exists");

    /// <summary>Authentication is enabled and the request has no token. Also: a user is added with an empty name.</summary>
    public static EtcdException UserNameEmpty => new(StatusCode.InvalidArgument, "etcdserver: user name is empty");

    /// <summary>There is no user with the given name.</summary>
    public static EtcdException UserNotFound => new(StatusCode.FailedPrecondition, "etcdserver: user name not found");

    /// <summary>A role is added with a name that exists.</summary>
    public static EtcdException RoleExists => new(StatusCode.FailedPrecondition, "etcdserver: role name already exists");

    /// <summary>There is no role with the given name.</summary>
    public static EtcdException RoleNotFound => new(StatusCode.FailedPrecondition, "etcdserver: role name not found");

    /// <summary>A role is added with an empty name.</summary>
    public static EtcdException RoleNameEmpty => new(StatusCode.InvalidArgument, "etcdserver: role name is empty");

    /// <summary>The user name or the password is wrong.</summary>
    public static EtcdException AuthenticationFailed => new(StatusCode.InvalidArgument,
        "etcdserver: authentication failed, invalid user ID or password");

    /// <summary>A permission is granted without saying which one.</summary>
    public static EtcdException PermissionNotGiven => new(StatusCode.InvalidArgument, "etcdserver: permission not given");

    /// <summary>The user lacks the permission for the key range, or is not an administrator.</summary>
    public static EtcdException PermissionDenied => new(StatusCode.PermissionDenied, "etcdserver: permission denied");

    /// <summary>A role is revoked from a user who does not have it.</summary>
    public static EtcdException RoleNotGranted => new(StatusCode.FailedPrecondition,
        "etcdserver: role is not granted to the user");

    /// <summary>A permission is revoked from a role that does not have it.</summary>
    public static EtcdException PermissionNotGranted => new(StatusCode.FailedPrecondition,
        "etcdserver: permission is not granted to the role");

    /// <summary>A user authenticates although authentication is disabled.</summary>
    public static EtcdException AuthNotEnabled => new(StatusCode.FailedPrecondition, "etcdserver: authentication is not enabled");

    /// <summary>The authentication token is unknown or has expired.</summary>
    public static EtcdException InvalidAuthToken => new(StatusCode.Unauthenticated, "etcdserver: invalid auth token");

    /// <summary>
    /// While authentication is enabled, the request would delete the root user or role, or revoke that role from that user. Also:
    /// a permission is granted for an invalid key range.
    /// </summary>
    public static EtcdException InvalidAuthManagement => new(StatusCode.InvalidArgument, "etcdserver: invalid auth management");

    /// <summary>Users, roles or permissions have changed since the token was issued, or during the call.</summary>
    public static EtcdException AuthOldRevision => new(StatusCode.InvalidArgument, "etcdserver: revision of auth store is old");

    /// <summary>The client requires a leader (metadata "hasleader: true") or renews a lease, and there is no leader.</summary>
    public static EtcdException NoLeader => new(StatusCode.Unavailable, "etcdserver: no leader");

    /// <summary>A member that is not the leader received a request that only the leader can handle.</summary>
    public static EtcdException NotLeader => new(StatusCode.FailedPrecondition, "etcdserver: not leader");

    /// <summary>The leader changed during a linearizable read, or while the remaining time of a lease was read.</summary>
    public static EtcdException LeaderChanged => new(StatusCode.Unavailable, "etcdserver: leader changed");

    /// <summary>The version of the cluster is not yet known.</summary>
    public static EtcdException NotCapable => new(StatusCode.FailedPrecondition, "etcdserver: not capable");

    /// <summary>The server is shutting down.</summary>
    public static EtcdException ServerStopped => new(StatusCode.Unavailable, "etcdserver: server stopped");

    /// <summary>A write or a linearizable read was not finished in time.</summary>
    public static EtcdException TimedOut => new(StatusCode.Unavailable, "etcdserver: request timed out");

    /// <summary>A write timed out. It was started shortly before the present leader was elected.</summary>
    public static EtcdException TimedOutDueToLeaderFailure =>
        new(StatusCode.Unavailable, "etcdserver: request timed out, possibly due to previous leader failure");

    /// <summary>
    /// A write timed out. During all that time there was no connection to the leader or, on the leader, to a quorum.
    /// </summary>
    public static EtcdException TimedOutDueToConnectionLost =>
        new(StatusCode.Unavailable, "etcdserver: request timed out, possibly due to connection lost");

    /// <summary>The leader did not apply its log within one second while a lease was renewed or read.</summary>
    public static EtcdException TimedOutWaitingForApply => new(StatusCode.Unavailable,
        "etcdserver: request timed out, waiting for the applied index took too long");

    /// <summary>A change of members or of the leader is refused, because too few members are active for a quorum.</summary>
    public static EtcdException UnhealthyCluster => new(StatusCode.Unavailable, "etcdserver: unhealthy cluster");

    /// <summary>Writes are refused, because the members' data differ (alarm CORRUPT).</summary>
    public static EtcdException CorruptCluster => new(StatusCode.DataLoss, "etcdserver: corrupt cluster");

    /// <summary>
    /// The request is not available on a learner, which supports only serializable reads, the status and snapshots.
    /// </summary>
    public static EtcdException NotSupportedForLearner => new(StatusCode.FailedPrecondition,
        "etcdserver: rpc not supported for learner");

    /// <summary>Leadership cannot be transferred to the given member.</summary>
    public static EtcdException BadLeaderTransferee => new(StatusCode.FailedPrecondition, "etcdserver: bad leader transferee");

    /// <summary>The target version of a downgrade is malformed.</summary>
    public static EtcdException WrongDowngradeTargetVersionFormat =>
        new(StatusCode.InvalidArgument, "etcdserver: wrong downgrade target version format");

    /// <summary>The cluster cannot be downgraded to the given version.</summary>
    public static EtcdException InvalidDowngradeTargetVersion =>
        new(StatusCode.InvalidArgument, "etcdserver: invalid downgrade target version");

    /// <summary>The version of the cluster is not yet known, so it cannot be downgraded.</summary>
    public static EtcdException ClusterVersionNotFoundDuringDowngrade =>
        new(StatusCode.FailedPrecondition, "etcdserver: cluster version not found during downgrade");

    /// <summary>Another downgrade is in progress.</summary>
    public static EtcdException ClusterHasADowngradeJobInProgress =>
        new(StatusCode.FailedPrecondition, "etcdserver: cluster has a downgrade job in progress");

    /// <summary>There is no downgrade to cancel. etcd 3.6 and later report success instead.</summary>
    public static EtcdException NoInflightDowngradeJob => new(StatusCode.FailedPrecondition,
        "etcdserver: no inflight downgrade job");

    /// <summary>The client has cancelled a write (etcd 3.7 and later).</summary>
    public static EtcdException RequestCanceled => new(StatusCode.Cancelled, "etcdserver: request canceled");

    /// <summary>The deadline of the call was exceeded, for cases in which gRPC itself does not report that.</summary>
    public static EtcdException ContextDeadlineExceeded => new(StatusCode.DeadlineExceeded,
        "etcdserver: context deadline exceeded");
}
