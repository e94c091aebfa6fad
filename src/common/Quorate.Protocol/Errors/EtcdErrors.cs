using Grpc.Core;

namespace Quorate.Protocol;

/// <summary>
/// etcd's errors with their exact texts and gRPC status codes (spec 02 §13). Each property creates a new exception.
/// </summary>
public static class EtcdErrors
{
    internal const string SpaceWaitText = "the member waits for free disk space";

    /// <summary>The start of the message of <c>MemberDiverged</c>. A member adds a colon and the details.</summary>
    private const string DivergedText = "etcdserver: member has diverged";

    private static readonly Dictionary<string, EtcdErrorKind> s_kinds = new()
    {
        [EmptyKey.Message] = EtcdErrorKind.EmptyKey,
        [KeyNotFound.Message] = EtcdErrorKind.KeyNotFound,
        [ValueIsProvided.Message] = EtcdErrorKind.ValueIsProvided,
        [LeaseIsProvided.Message] = EtcdErrorKind.LeaseIsProvided,
        [TooManyOperations.Message] = EtcdErrorKind.TooManyOperations,
        [DuplicateKey.Message] = EtcdErrorKind.DuplicateKey,
        [InvalidClientApiVersion.Message] = EtcdErrorKind.InvalidClientApiVersion,
        [InvalidSortOption.Message] = EtcdErrorKind.InvalidSortOption,
        [Compacted.Message] = EtcdErrorKind.Compacted,
        [FutureRevision.Message] = EtcdErrorKind.FutureRevision,
        [NoSpace.Message] = EtcdErrorKind.NoSpace,
        [LeaseNotFound.Message] = EtcdErrorKind.LeaseNotFound,
        [LeaseExists.Message] = EtcdErrorKind.LeaseExists,
        [LeaseTtlTooLarge.Message] = EtcdErrorKind.LeaseTtlTooLarge,
        [WatchCanceled.Message] = EtcdErrorKind.WatchCanceled,
        [MemberExists.Message] = EtcdErrorKind.MemberExists,
        [PeerUrlsExist.Message] = EtcdErrorKind.PeerUrlsExist,
        [NotEnoughStartedMembers.Message] = EtcdErrorKind.NotEnoughStartedMembers,
        [MemberUrlsInvalid.Message] = EtcdErrorKind.MemberUrlsInvalid,
        [MemberNotFound.Message] = EtcdErrorKind.MemberNotFound,
        [MemberNotLearner.Message] = EtcdErrorKind.MemberNotLearner,
        [LearnerNotReady.Message] = EtcdErrorKind.LearnerNotReady,
        [TooManyLearners.Message] = EtcdErrorKind.TooManyLearners,
        [ClusterIdMismatch.Message] = EtcdErrorKind.ClusterIdMismatch,
        [RequestIsTooLarge.Message] = EtcdErrorKind.RequestIsTooLarge,
        [TooManyRequests.Message] = EtcdErrorKind.TooManyRequests,
        [RootUserNotExist.Message] = EtcdErrorKind.RootUserNotExist,
        [RootRoleNotGranted.Message] = EtcdErrorKind.RootRoleNotGranted,
        [UserExists.Message] = EtcdErrorKind.UserExists,
        [UserNameEmpty.Message] = EtcdErrorKind.UserNameEmpty,
        [UserNotFound.Message] = EtcdErrorKind.UserNotFound,
        [RoleExists.Message] = EtcdErrorKind.RoleExists,
        [RoleNotFound.Message] = EtcdErrorKind.RoleNotFound,
        [RoleNameEmpty.Message] = EtcdErrorKind.RoleNameEmpty,
        [AuthenticationFailed.Message] = EtcdErrorKind.AuthenticationFailed,
        [PermissionNotGiven.Message] = EtcdErrorKind.PermissionNotGiven,
        [PermissionDenied.Message] = EtcdErrorKind.PermissionDenied,
        [RoleNotGranted.Message] = EtcdErrorKind.RoleNotGranted,
        [PermissionNotGranted.Message] = EtcdErrorKind.PermissionNotGranted,
        [AuthNotEnabled.Message] = EtcdErrorKind.AuthNotEnabled,
        [InvalidAuthToken.Message] = EtcdErrorKind.InvalidAuthToken,
        [InvalidAuthManagement.Message] = EtcdErrorKind.InvalidAuthManagement,
        [AuthOldRevision.Message] = EtcdErrorKind.AuthOldRevision,
        [NoLeader.Message] = EtcdErrorKind.NoLeader,
        [NotLeader.Message] = EtcdErrorKind.NotLeader,
        [LeaderChanged.Message] = EtcdErrorKind.LeaderChanged,
        [NotCapable.Message] = EtcdErrorKind.NotCapable,
        [ServerStopped.Message] = EtcdErrorKind.ServerStopped,
        [TimedOut.Message] = EtcdErrorKind.TimedOut,
        [TimedOutDueToLeaderFailure.Message] = EtcdErrorKind.TimedOutDueToLeaderFailure,
        [TimedOutDueToConnectionLost.Message] = EtcdErrorKind.TimedOutDueToConnectionLost,
        [TimedOutWaitingForApply.Message] = EtcdErrorKind.TimedOutWaitingForApply,
        [UnhealthyCluster.Message] = EtcdErrorKind.UnhealthyCluster,
        [CorruptCluster.Message] = EtcdErrorKind.CorruptCluster,
        [NotSupportedForLearner.Message] = EtcdErrorKind.NotSupportedForLearner,
        [BadLeaderTransferee.Message] = EtcdErrorKind.BadLeaderTransferee,
        [WrongDowngradeTargetVersionFormat.Message] = EtcdErrorKind.WrongDowngradeTargetVersionFormat,
        [InvalidDowngradeTargetVersion.Message] = EtcdErrorKind.InvalidDowngradeTargetVersion,
        [ClusterVersionNotFoundDuringDowngrade.Message] = EtcdErrorKind.ClusterVersionNotFoundDuringDowngrade,
        [ClusterHasADowngradeJobInProgress.Message] = EtcdErrorKind.ClusterHasADowngradeJobInProgress,
        [NoInflightDowngradeJob.Message] = EtcdErrorKind.NoInflightDowngradeJob,
        [RequestCanceled.Message] = EtcdErrorKind.RequestCanceled,
        [ContextDeadlineExceeded.Message] = EtcdErrorKind.ContextDeadlineExceeded,
        [LimitExceeded.Message] = EtcdErrorKind.LimitExceeded,
        [MemberDiverged.Message] = EtcdErrorKind.MemberDiverged,
        [SessionExpired.Message] = EtcdErrorKind.SessionExpired,
    };

    /// <inheritdoc cref="EtcdErrorKind.EmptyKey"/>
    public static EtcdException EmptyKey => new(StatusCode.InvalidArgument, "etcdserver: key is not provided");

    /// <inheritdoc cref="EtcdErrorKind.KeyNotFound"/>
    public static EtcdException KeyNotFound => new(StatusCode.InvalidArgument, "etcdserver: key not found");

    /// <inheritdoc cref="EtcdErrorKind.ValueIsProvided"/>
    public static EtcdException ValueIsProvided => new(StatusCode.InvalidArgument, "etcdserver: value is provided");

    /// <inheritdoc cref="EtcdErrorKind.LeaseIsProvided"/>
    public static EtcdException LeaseIsProvided => new(StatusCode.InvalidArgument, "etcdserver: lease is provided");

    /// <inheritdoc cref="EtcdErrorKind.TooManyOperations"/>
    public static EtcdException TooManyOperations => new(StatusCode.InvalidArgument,
        "etcdserver: too many operations in txn request");

    /// <inheritdoc cref="EtcdErrorKind.DuplicateKey"/>
    public static EtcdException DuplicateKey => new(StatusCode.InvalidArgument, "etcdserver: duplicate key given in txn request");

    /// <inheritdoc cref="EtcdErrorKind.InvalidClientApiVersion"/>
    public static EtcdException InvalidClientApiVersion => new(StatusCode.InvalidArgument,
        "etcdserver: invalid client api version");

    /// <inheritdoc cref="EtcdErrorKind.InvalidSortOption"/>
    public static EtcdException InvalidSortOption => new(StatusCode.InvalidArgument, "etcdserver: invalid sort option");

    /// <inheritdoc cref="EtcdErrorKind.Compacted"/>
    public static EtcdException Compacted => new(StatusCode.OutOfRange, "etcdserver: mvcc: required revision has been compacted");

    /// <inheritdoc cref="EtcdErrorKind.FutureRevision"/>
    public static EtcdException FutureRevision => new(StatusCode.OutOfRange,
        "etcdserver: mvcc: required revision is a future revision");

    /// <inheritdoc cref="EtcdErrorKind.NoSpace"/>
    public static EtcdException NoSpace => new(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded");

    /// <inheritdoc cref="EtcdErrorKind.LeaseNotFound"/>
    public static EtcdException LeaseNotFound => new(StatusCode.NotFound, "etcdserver: requested lease not found");

    /// <inheritdoc cref="EtcdErrorKind.LeaseExists"/>
    public static EtcdException LeaseExists => new(StatusCode.FailedPrecondition, "etcdserver: lease already exists");

    /// <inheritdoc cref="EtcdErrorKind.LeaseTtlTooLarge"/>
    public static EtcdException LeaseTtlTooLarge => new(StatusCode.OutOfRange, "etcdserver: too large lease TTL");

    /// <inheritdoc cref="EtcdErrorKind.WatchCanceled"/>
    public static EtcdException WatchCanceled => new(StatusCode.Cancelled, "etcdserver: watch canceled");

    /// <inheritdoc cref="EtcdErrorKind.MemberExists"/>
    public static EtcdException MemberExists => new(StatusCode.FailedPrecondition, "etcdserver: member ID already exist");

    /// <inheritdoc cref="EtcdErrorKind.PeerUrlsExist"/>
    public static EtcdException PeerUrlsExist => new(StatusCode.FailedPrecondition, "etcdserver: Peer URLs already exists");

    /// <inheritdoc cref="EtcdErrorKind.NotEnoughStartedMembers"/>
    public static EtcdException NotEnoughStartedMembers => new(StatusCode.Unknown,
        "etcdserver: re-configuration failed due to not enough started members");

    /// <inheritdoc cref="EtcdErrorKind.MemberUrlsInvalid"/>
    public static EtcdException MemberUrlsInvalid => new(StatusCode.InvalidArgument, "etcdserver: given member URLs are invalid");

    /// <inheritdoc cref="EtcdErrorKind.MemberNotFound"/>
    public static EtcdException MemberNotFound => new(StatusCode.NotFound, "etcdserver: member not found");

    /// <inheritdoc cref="EtcdErrorKind.MemberNotLearner"/>
    public static EtcdException MemberNotLearner => new(StatusCode.FailedPrecondition,
        "etcdserver: can only promote a learner member");

    /// <inheritdoc cref="EtcdErrorKind.LearnerNotReady"/>
    public static EtcdException LearnerNotReady => new(StatusCode.FailedPrecondition,
        "etcdserver: can only promote a learner member which is in sync with leader");

    /// <inheritdoc cref="EtcdErrorKind.TooManyLearners"/>
    public static EtcdException TooManyLearners => new(StatusCode.FailedPrecondition,
        "etcdserver: too many learner members in cluster");

    /// <inheritdoc cref="EtcdErrorKind.ClusterIdMismatch"/>
    public static EtcdException ClusterIdMismatch => new(StatusCode.FailedPrecondition, "etcdserver: cluster ID mismatch");

    /// <inheritdoc cref="EtcdErrorKind.RequestIsTooLarge"/>
    public static EtcdException RequestIsTooLarge => new(StatusCode.InvalidArgument, "etcdserver: request is too large");

    /// <inheritdoc cref="EtcdErrorKind.TooManyRequests"/>
    public static EtcdException TooManyRequests => new(StatusCode.Unknown, "etcdserver: too many requests");

    /// <inheritdoc cref="EtcdErrorKind.RootUserNotExist"/>
    public static EtcdException RootUserNotExist => new(StatusCode.FailedPrecondition, "etcdserver: root user does not exist");

    /// <inheritdoc cref="EtcdErrorKind.RootRoleNotGranted"/>
    public static EtcdException RootRoleNotGranted => new(StatusCode.FailedPrecondition,
        "etcdserver: root user does not have root role");

    /// <inheritdoc cref="EtcdErrorKind.UserExists"/>
    public static EtcdException UserExists => new(StatusCode.FailedPrecondition, "etcdserver: user name already exists");

    /// <inheritdoc cref="EtcdErrorKind.UserNameEmpty"/>
    public static EtcdException UserNameEmpty => new(StatusCode.InvalidArgument, "etcdserver: user name is empty");

    /// <inheritdoc cref="EtcdErrorKind.UserNotFound"/>
    public static EtcdException UserNotFound => new(StatusCode.FailedPrecondition, "etcdserver: user name not found");

    /// <inheritdoc cref="EtcdErrorKind.RoleExists"/>
    public static EtcdException RoleExists => new(StatusCode.FailedPrecondition, "etcdserver: role name already exists");

    /// <inheritdoc cref="EtcdErrorKind.RoleNotFound"/>
    public static EtcdException RoleNotFound => new(StatusCode.FailedPrecondition, "etcdserver: role name not found");

    /// <inheritdoc cref="EtcdErrorKind.RoleNameEmpty"/>
    public static EtcdException RoleNameEmpty => new(StatusCode.InvalidArgument, "etcdserver: role name is empty");

    /// <inheritdoc cref="EtcdErrorKind.AuthenticationFailed"/>
    public static EtcdException AuthenticationFailed => new(StatusCode.InvalidArgument,
        "etcdserver: authentication failed, invalid user ID or password");

    /// <inheritdoc cref="EtcdErrorKind.PermissionNotGiven"/>
    public static EtcdException PermissionNotGiven => new(StatusCode.InvalidArgument, "etcdserver: permission not given");

    /// <inheritdoc cref="EtcdErrorKind.PermissionDenied"/>
    public static EtcdException PermissionDenied => new(StatusCode.PermissionDenied, "etcdserver: permission denied");

    /// <inheritdoc cref="EtcdErrorKind.RoleNotGranted"/>
    public static EtcdException RoleNotGranted => new(StatusCode.FailedPrecondition,
        "etcdserver: role is not granted to the user");

    /// <inheritdoc cref="EtcdErrorKind.PermissionNotGranted"/>
    public static EtcdException PermissionNotGranted => new(StatusCode.FailedPrecondition,
        "etcdserver: permission is not granted to the role");

    /// <inheritdoc cref="EtcdErrorKind.AuthNotEnabled"/>
    public static EtcdException AuthNotEnabled => new(StatusCode.FailedPrecondition, "etcdserver: authentication is not enabled");

    /// <inheritdoc cref="EtcdErrorKind.InvalidAuthToken"/>
    public static EtcdException InvalidAuthToken => new(StatusCode.Unauthenticated, "etcdserver: invalid auth token");

    /// <inheritdoc cref="EtcdErrorKind.InvalidAuthManagement"/>
    public static EtcdException InvalidAuthManagement => new(StatusCode.InvalidArgument, "etcdserver: invalid auth management");

    /// <inheritdoc cref="EtcdErrorKind.AuthOldRevision"/>
    public static EtcdException AuthOldRevision => new(StatusCode.InvalidArgument, "etcdserver: revision of auth store is old");

    /// <inheritdoc cref="EtcdErrorKind.NoLeader"/>
    public static EtcdException NoLeader => new(StatusCode.Unavailable, "etcdserver: no leader");

    /// <inheritdoc cref="EtcdErrorKind.NotLeader"/>
    public static EtcdException NotLeader => new(StatusCode.FailedPrecondition, "etcdserver: not leader");

    /// <inheritdoc cref="EtcdErrorKind.LeaderChanged"/>
    public static EtcdException LeaderChanged => new(StatusCode.Unavailable, "etcdserver: leader changed");

    /// <inheritdoc cref="EtcdErrorKind.NotCapable"/>
    public static EtcdException NotCapable => new(StatusCode.FailedPrecondition, "etcdserver: not capable");

    /// <inheritdoc cref="EtcdErrorKind.ServerStopped"/>
    public static EtcdException ServerStopped => new(StatusCode.Unavailable, "etcdserver: server stopped");

    /// <inheritdoc cref="EtcdErrorKind.TimedOut"/>
    public static EtcdException TimedOut => new(StatusCode.Unavailable, "etcdserver: request timed out");

    /// <inheritdoc cref="EtcdErrorKind.TimedOutDueToLeaderFailure"/>
    public static EtcdException TimedOutDueToLeaderFailure =>
        new(StatusCode.Unavailable, "etcdserver: request timed out, possibly due to previous leader failure");

    /// <inheritdoc cref="EtcdErrorKind.TimedOutDueToConnectionLost"/>
    public static EtcdException TimedOutDueToConnectionLost =>
        new(StatusCode.Unavailable, "etcdserver: request timed out, possibly due to connection lost");

    /// <inheritdoc cref="EtcdErrorKind.TimedOutWaitingForApply"/>
    public static EtcdException TimedOutWaitingForApply => new(StatusCode.Unavailable,
        "etcdserver: request timed out, waiting for the applied index took too long");

    /// <inheritdoc cref="EtcdErrorKind.UnhealthyCluster"/>
    public static EtcdException UnhealthyCluster => new(StatusCode.Unavailable, "etcdserver: unhealthy cluster");

    /// <inheritdoc cref="EtcdErrorKind.CorruptCluster"/>
    public static EtcdException CorruptCluster => new(StatusCode.DataLoss, "etcdserver: corrupt cluster");

    /// <inheritdoc cref="EtcdErrorKind.NotSupportedForLearner"/>
    public static EtcdException NotSupportedForLearner => new(StatusCode.FailedPrecondition,
        "etcdserver: rpc not supported for learner");

    /// <inheritdoc cref="EtcdErrorKind.BadLeaderTransferee"/>
    public static EtcdException BadLeaderTransferee => new(StatusCode.FailedPrecondition, "etcdserver: bad leader transferee");

    /// <inheritdoc cref="EtcdErrorKind.WrongDowngradeTargetVersionFormat"/>
    public static EtcdException WrongDowngradeTargetVersionFormat =>
        new(StatusCode.InvalidArgument, "etcdserver: wrong downgrade target version format");

    /// <inheritdoc cref="EtcdErrorKind.InvalidDowngradeTargetVersion"/>
    public static EtcdException InvalidDowngradeTargetVersion =>
        new(StatusCode.InvalidArgument, "etcdserver: invalid downgrade target version");

    /// <inheritdoc cref="EtcdErrorKind.ClusterVersionNotFoundDuringDowngrade"/>
    public static EtcdException ClusterVersionNotFoundDuringDowngrade =>
        new(StatusCode.FailedPrecondition, "etcdserver: cluster version not found during downgrade");

    /// <inheritdoc cref="EtcdErrorKind.ClusterHasADowngradeJobInProgress"/>
    public static EtcdException ClusterHasADowngradeJobInProgress =>
        new(StatusCode.FailedPrecondition, "etcdserver: cluster has a downgrade job in progress");

    /// <inheritdoc cref="EtcdErrorKind.NoInflightDowngradeJob"/>
    public static EtcdException NoInflightDowngradeJob => new(StatusCode.FailedPrecondition,
        "etcdserver: no inflight downgrade job");

    /// <inheritdoc cref="EtcdErrorKind.RequestCanceled"/>
    public static EtcdException RequestCanceled => new(StatusCode.Cancelled, "etcdserver: request canceled");

    /// <inheritdoc cref="EtcdErrorKind.ContextDeadlineExceeded"/>
    public static EtcdException ContextDeadlineExceeded => new(StatusCode.DeadlineExceeded,
        "etcdserver: context deadline exceeded");

    /// <inheritdoc cref="EtcdErrorKind.LimitExceeded"/>
    public static EtcdException LimitExceeded => new(StatusCode.ResourceExhausted, LimitErrorText.Start);

    /// <inheritdoc cref="EtcdErrorKind.MemberDiverged"/>
    public static EtcdException MemberDiverged => new(StatusCode.Unavailable, DivergedText);

    /// <inheritdoc cref="EtcdErrorKind.MessageIsTooLarge"/>
    public static EtcdException MessageIsTooLarge => new(StatusCode.ResourceExhausted, "grpc: received message larger than max");

    /// <inheritdoc cref="EtcdErrorKind.SessionExpired"/>
    public static EtcdException SessionExpired => new(StatusCode.Unknown, "mutex: session is expired");

    /// <summary>Finds the kind of an error by its text, since etcd sends nothing else that tells its errors apart.</summary>
    public static EtcdErrorKind KindOf(string? text) => text switch
    {
        null => default,
        _ when text.StartsWith(LimitErrorText.Start + ":", StringComparison.Ordinal) => EtcdErrorKind.LimitExceeded,
        _ when text.StartsWith(DivergedText + ":", StringComparison.Ordinal) => EtcdErrorKind.MemberDiverged,
        _ when IsAboutMessageSize(text) => EtcdErrorKind.MessageIsTooLarge,
        _ => s_kinds.GetValueOrDefault(text),
    };

    /// <summary>
    /// Whether a follower has refused a call, without any effect, because it waits for free disk space. It reports that as "no
    /// leader", with advice that begins with <c>SpaceWaitText</c>.
    /// </summary>
    internal static bool IsOutOfSpace(EtcdException error) =>
        error.Kind == EtcdErrorKind.NoLeader && error.Advice?.StartsWith(SpaceWaitText, StringComparison.Ordinal) == true;

    /// <summary>
    /// Whether a text is one of gRPC's errors about a message that is too large. There are different ones for sending, receiving
    /// and decompressing, and they contain the sizes, so they cannot be compared exactly.
    /// </summary>
    private static bool IsAboutMessageSize(string text) =>
        (text.StartsWith("grpc: ", StringComparison.Ordinal) || text.StartsWith("trying to send ", StringComparison.Ordinal))
        && text.Contains(" larger than max", StringComparison.Ordinal);
}
