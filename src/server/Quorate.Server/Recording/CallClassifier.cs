using Grpc.Core;
using Quorate.Protocol;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;

namespace Quorate.Server.Recording;

/// <summary>
/// Classifies the calls of one gRPC method as writes, deletions, administrative calls, logins or failures. That decides whether a
/// call is kept among the recent calls and written to the audit log.
/// </summary>
internal sealed class CallClassifier(RpcEffect effect)
{
    /// <summary>
    /// Whether a call that has ended with this status may still have changed something, because the status only says that the
    /// caller or the member gave up waiting for the outcome.
    /// </summary>
    public static bool IsUncertain(Status status) =>
        status.StatusCode is StatusCode.Cancelled or StatusCode.DeadlineExceeded or StatusCode.Unavailable;

    /// <summary>Returns the kinds of a call, except for whether it was slow.</summary>
    /// <param name="intent">What <see cref="IntentOf"/> has returned.</param>
    /// <param name="isApplied">Whether its change is known to have taken effect.</param>
    /// <param name="isProposed">Whether its change was proposed, and so may have entered the Raft log.</param>
    public CallKinds KindsOf(CallKinds intent, RecordedKeyAccess[] keys, Status status, bool isApplied, bool isProposed)
    {
        if (effect == RpcEffect.Login && status.StatusCode == StatusCode.OK)
        {
            return CallKinds.Login;
        }

        if (intent == CallKinds.None)
        {
            return status.StatusCode != StatusCode.OK && IsRefusal(status) ? CallKinds.Failed : CallKinds.None;
        }

        CallKinds failure = status.StatusCode == StatusCode.OK ? CallKinds.None : CallKinds.Failed;
        if (failure == CallKinds.None || isApplied)
        {
            return failure | (Array.Exists(keys, static each => each.Deleted > 0) ? CallKinds.Delete : intent);
        }

        if ((isProposed || intent == CallKinds.Admin) && IsUncertain(status))
        {
            return failure | (Array.Exists(keys, static each => each.Action == Action.Delete) ? CallKinds.Delete : intent);
        }

        return failure;
    }

    /// <summary>Returns whether a call is a write, an administrative call, or neither.</summary>
    public CallKinds IntentOf(object? request, RecordedKeyAccess[] keys) => request switch
    {
        TxnRequest when Array.Exists(keys, static each => each.Action != Action.Read) => CallKinds.Write,
        AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get } => CallKinds.None,
        DowngradeRequest { Action: DowngradeRequest.Types.DowngradeAction.Validate } => CallKinds.None,

        // It changes nothing. Clients send it to learn whether they have the role root.
        Protocol.Tenants.LimitRequest { Limits.Count: 0 } => CallKinds.None,
        _ when effect == RpcEffect.Write => CallKinds.Write,
        _ when effect is RpcEffect.Admin or RpcEffect.Copy => CallKinds.Admin,
        _ => CallKinds.None,
    };

    private bool IsRefusal(Status status) =>
        status.StatusCode is StatusCode.PermissionDenied or StatusCode.Unauthenticated or StatusCode.ResourceExhausted
        || EtcdErrors.KindOf(status.Detail) is EtcdErrorKind.UserNameEmpty or EtcdErrorKind.PermissionDenied
            or EtcdErrorKind.InvalidAuthToken or EtcdErrorKind.AuthOldRevision
        || (effect == RpcEffect.Login && status.StatusCode is StatusCode.InvalidArgument or StatusCode.Unknown);
}
