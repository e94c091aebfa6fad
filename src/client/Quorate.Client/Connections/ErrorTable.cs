using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Connections;

/// <summary>
/// Maps each error of a call or stream to its <c>ErrorTraits</c>. The text is examined before the status code, because etcd's
/// proxy replaces most codes with UNKNOWN.
/// </summary>
internal static class ErrorTable
{
    private const string EtcdPrefix = "etcdserver: ";

    public static bool Is(this RpcException error, ErrorTraits traits) => Of(error).HasFlag(traits);

    public static bool Is(this EtcdException error, ErrorTraits traits) => Of(error.Code, error.Detail).HasFlag(traits);

    /// <summary>Tests an error of which only the text is known.</summary>
    public static bool Is(string error, ErrorTraits traits) => Of(StatusCode.Unknown, error).HasFlag(traits);

    /// <summary>
    /// Returns the kind of the error at the end of a text. The reason for which a watch was cancelled has a prefix, as in
    /// "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token".
    /// </summary>
    public static EtcdErrorKind KindOf(string text) =>
        EtcdErrors.KindOf(text[Math.Max(text.LastIndexOf(EtcdPrefix, StringComparison.Ordinal), 0)..]);

    private static ErrorTraits Of(RpcException error) => error switch
    {
        _ when CallFailure.FoundNoConnection(error) => ErrorTraits.Outage | ErrorTraits.Refused,
        _ when CallFailure.LostConnection(error) => ErrorTraits.Outage,

        // Smaller messages may fit. The shortage may also pass, so a watch tries again.
        { Status.DebugException: OutOfMemoryException } => ErrorTraits.TooLarge | ErrorTraits.Resumable,
        _ => Of(error.StatusCode, error.Status.Detail),
    };

    private static ErrorTraits Of(StatusCode code, string text) => KindOf(text) switch
    {
        EtcdErrorKind.Other => OfUnknownText(code, text),

        EtcdErrorKind.TimedOut or EtcdErrorKind.TimedOutDueToLeaderFailure or EtcdErrorKind.TimedOutDueToConnectionLost
            or EtcdErrorKind.TimedOutWaitingForApply or EtcdErrorKind.ServerStopped => ErrorTraits.Outage,
        EtcdErrorKind.ContextDeadlineExceeded => ErrorTraits.Retryable,
        EtcdErrorKind.RequestCanceled or EtcdErrorKind.WatchCanceled => ErrorTraits.Resumable,
        EtcdErrorKind.SessionExpired => ErrorTraits.None,
        EtcdErrorKind.MessageIsTooLarge => ErrorTraits.TooLarge,

        // This error does not mean that nothing was written: a write that is found to exceed the quota only when it is applied is
        // stored all the same (spec 03 §5.2).
        EtcdErrorKind.NoSpace => ErrorTraits.Settled,

        EtcdErrorKind.NoLeader or EtcdErrorKind.LeaderChanged or EtcdErrorKind.UnhealthyCluster or EtcdErrorKind.NotCapable =>
            ErrorTraits.Refused | ErrorTraits.Outage,
        EtcdErrorKind.TooManyRequests => ErrorTraits.Refused | ErrorTraits.Transient,
        EtcdErrorKind.NotSupportedForLearner or EtcdErrorKind.MemberDiverged =>
            ErrorTraits.TurnedAway | OfUnknownText(code, text),
        EtcdErrorKind.InvalidAuthToken or EtcdErrorKind.UserNameEmpty or EtcdErrorKind.AuthOldRevision => ErrorTraits.StaleToken,
        EtcdErrorKind.PermissionDenied => ErrorTraits.Denied,
        EtcdErrorKind.LimitExceeded => ErrorTraits.Shortage,
        _ => ErrorTraits.Refused,
    };

    private static ErrorTraits OfUnknownText(StatusCode code, string text) => code switch
    {
        StatusCode.Unavailable => ErrorTraits.Outage,
        StatusCode.DeadlineExceeded => ErrorTraits.Retryable,
        StatusCode.Cancelled or StatusCode.Internal => ErrorTraits.Resumable,

        // etcd 3.4 reports its own time limit with this code (spec 02 §8).
        StatusCode.Unknown when text == "context deadline exceeded" => ErrorTraits.Transient,

        // etcd, and Quorate up to 0.5, may fail a lease renewal with this error when the leader steps down.
        StatusCode.Unknown when text == "not a primary lessor" => ErrorTraits.Outage,

        // A Go member that is being removed fails its writes with this. It may already have passed them on to the leader.
        StatusCode.Unknown when text == "raft: stopped" => ErrorTraits.Outage,

        // A Go member has not put the write into its log, as during a transfer of the leadership (spec 08 §11).
        StatusCode.Unknown when text == "raft proposal dropped" => ErrorTraits.Outage | ErrorTraits.Refused,

        // Errors about a lack of memory or a server's own limits begin with "etcdserver: ", unlike gRPC's size errors. They are
        // refusals, unless they contain the separate word "response", with which Quorate says that only the response could not be
        // sent. The request may have been applied then, so it must not count as refused.
        StatusCode.ResourceExhausted => text.StartsWith(EtcdPrefix, StringComparison.Ordinal)
            && !text.Contains(" response ", StringComparison.Ordinal) ? ErrorTraits.Shortage : ErrorTraits.TooLarge,

        StatusCode.PermissionDenied => ErrorTraits.Denied,
        StatusCode.InvalidArgument or StatusCode.FailedPrecondition or StatusCode.Unauthenticated or StatusCode.Unimplemented =>
            ErrorTraits.Refused,
        _ => ErrorTraits.None,
    };
}
