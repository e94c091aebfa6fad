using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Diagnosis;

/// <summary>
/// Classifies the error of a failed call, so that etcdctl knows whether to look for the cause in the connections or in the
/// quorum.
/// </summary>
internal static class CallErrorClassifier
{
    /// <summary>Whether no member could be reached, or none has answered in time.</summary>
    public static bool IsUnanswered(Exception error) => CallErrorOf(error)
        is { Code: StatusCode.DeadlineExceeded }
        or { Code: StatusCode.Unavailable, Kind: EtcdErrorKind.Other }

        // etcd 3.4 reports its own time limit with the code Unknown.
        or { Code: StatusCode.Unknown, Message: "context deadline exceeded" };

    /// <summary>Whether a call can fail in this way because the cluster has no quorum.</summary>
    public static bool MayLackQuorum(Exception error) => IsUnanswered(error) || CallErrorOf(error)?.Kind
        is EtcdErrorKind.NoLeader or EtcdErrorKind.TimedOut or EtcdErrorKind.TimedOutDueToLeaderFailure
        or EtcdErrorKind.TimedOutDueToConnectionLost or EtcdErrorKind.TimedOutWaitingForApply;

    private static EtcdException? CallErrorOf(Exception? error) => error switch
    {
        EtcdException call => call,
        RpcException call => CallFailure.Translate(call),
        CommandException => CallErrorOf(error.InnerException),
        _ => null,
    };
}
