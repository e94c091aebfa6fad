using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Server.Api.Calls;

/// <summary>Translates exceptions of the services into the errors that clients receive, as gRPC or as JSON.</summary>
internal static class ErrorTranslation
{
    public static Exception Translate(Exception error, ServerCallContext call) => error switch
    {
        RpcException => error,

        // A member that waits for disk space refuses calls with "no leader", after which etcd's Go client does not retry a write.
        // It does retry at another endpoint after the text below, so Go clients get that text instead.
        EtcdException etcd when EtcdErrors.IsOutOfSpace(etcd) && CallMetadata.IsFromGo(call) =>
            new RpcException(new Status(StatusCode.Unavailable, "there is no connection available")),
        EtcdException etcd => new RpcException(new Status(etcd.Code, etcd.Message), EtcdException.TrailersOf(etcd.Advice)),
        OperationCanceledException when CallMetadata.IsOverdue(call) =>
            new RpcException(new Status(StatusCode.DeadlineExceeded, "context deadline exceeded")),
        OperationCanceledException => new RpcException(new Status(StatusCode.Cancelled, "context canceled")),

        // Wherever a request is known to have had no effect, a failed allocation has already become a refusal. Here it is not.
        OutOfMemoryException => new RpcException(new Status(StatusCode.Unavailable,
            "etcdserver: the member ran out of memory during the request, whose outcome is unknown")),
        _ => new RpcException(new Status(StatusCode.Unknown, error.Message)),
    };

    /// <summary>
    /// Translates an exception of a particular method. etcd's Lock and Election services, the only ones whose names begin with
    /// "/v3", report their own errors with the code Unknown (spec 03 §1), and so does this. Errors after which a client should
    /// wait or try another member keep their codes, because clients decide by the code whether to retry.
    /// </summary>
    public static Exception Translate(RpcMethod method, Exception error, ServerCallContext call) =>
        error is EtcdException etcd && method.FullName.StartsWith("/v3", StringComparison.Ordinal) && !InvitesRetry(etcd)
            ? new RpcException(new Status(StatusCode.Unknown, etcd.Message))
            : Translate(error, call);

    private static bool InvitesRetry(EtcdException error) => error.IsTransient || EtcdErrors.IsOutOfSpace(error)
        || error.Kind == EtcdErrorKind.LimitExceeded;
}
