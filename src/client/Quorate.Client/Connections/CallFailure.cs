using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Transport;
using Quorate.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>
/// Explains why a call failed, and whether a write may have been done all the same.
/// </summary>
internal static class CallFailure
{
    /// <summary>The error with which a member that waits with --join refuses HTTP/2 altogether (RFC 9113 §7).</summary>
    private const long Http11Required = 0xd;

    /// <summary>
    /// Errors with which a member refuses a request before it does anything. Other errors with the same code do not tell whether
    /// the request was done.
    /// </summary>
    private static readonly EtcdErrorKind[] s_refusals =
    [
        EtcdErrorKind.NoLeader, EtcdErrorKind.LeaderChanged, EtcdErrorKind.UnhealthyCluster, EtcdErrorKind.NotSupportedForLearner,
        EtcdErrorKind.MemberDiverged,
    ];

    /// <summary>
    /// Returns the kind of the error at the end of a text. The reason for which a watch was cancelled has a prefix, as in
    /// "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token".
    /// </summary>
    public static EtcdErrorKind KindOf(string text) =>
        EtcdErrors.KindOf(text[Math.Max(text.LastIndexOf("etcdserver: ", StringComparison.Ordinal), 0)..]);

    /// <summary>The call found no connection that would take it, so no member can have received it.</summary>
    public static bool FoundNoConnection(RpcException error) =>
        FoundNoConnection(error.Status.DebugException) || HasHttp2Error(error, Http11Required) || IsRefusedStream(error);

    /// <summary>The member is stopping, or the connection has too many streams.</summary>
    public static bool IsRefusedStream(RpcException error) => HasHttp2Error(error, DuplexRetryGuard.RefusedStream);

    /// <summary>The stream was reset, or its connection ended with an error code. .NET has one exception for both.</summary>
    public static bool IsHttp2Error(RpcException error) =>
        Causes(error.Status.DebugException).Any(cause => cause is HttpProtocolException);

    /// <summary>
    /// The call went to a learner or a diverged member, which refused it before it did anything. Another member can serve it.
    /// </summary>
    public static bool WasTurnedAway(RpcException error) => WasTurnedAway(error.Status.Detail);

    /// <inheritdoc cref="WasTurnedAway(RpcException)"/>
    public static bool WasTurnedAway(string error) =>
        EtcdErrors.KindOf(error) is EtcdErrorKind.NotSupportedForLearner or EtcdErrorKind.MemberDiverged;

    /// <summary>The call has changed nothing and never will: it was not sent, or a member has clearly refused it.</summary>
    public static bool HadNoEffect(RpcException error) => error.StatusCode switch
    {
        StatusCode.Cancelled or StatusCode.DeadlineExceeded => false,
        StatusCode.PermissionDenied or StatusCode.InvalidArgument or StatusCode.Unauthenticated => true,
        _ => FoundNoConnection(error) || EtcdErrors.KindOf(error.Status.Detail) is EtcdErrorKind.NoLeader
            or EtcdErrorKind.NotSupportedForLearner or EtcdErrorKind.NotCapable or EtcdErrorKind.LeaseNotFound
            or EtcdErrorKind.TooManyRequests or EtcdErrorKind.LimitExceeded or EtcdErrorKind.MemberDiverged,
    };

    /// <summary>The connection was lost during the call. The member may have received the request.</summary>
    public static bool LostConnection(RpcException error) => error.StatusCode != StatusCode.DeadlineExceeded
        && !FoundNoConnection(error) && Causes(error.Status.DebugException)
            .Any(cause => cause is IOException or SocketException or HttpRequestException or ObjectDisposedException);

    /// <summary>Converts the error of a call to the exception that users of the library get.</summary>
    /// <param name="isRead">The call changes nothing, so <see cref="EtcdException.MayHaveHappened"/> is false.</param>
    public static EtcdException Explain(RpcException error, bool isRead)
    {
        if (error.Status.DebugException is NoConnectionException { Refusal: { } refusal })
        {
            return new EtcdException(StatusCode.Unavailable, $"the member refused the connection: {refusal}", error)
            {
                IsTransient = false,
            };
        }

        if (FoundNoConnection(error))
        {
            return new EtcdException(StatusCode.Unavailable, $"no member can be reached: {Reason(error)}", error)
            {
                IsTransient = !IsUntrusted(error),
            };
        }

        return LostConnection(error)
            ? new EtcdException(StatusCode.Unavailable,
                $"the connection was lost{(isRead ? "" : ", and the request may have been done")}: {Reason(error)}", error)
            { MayHaveHappened = !isRead }
            : Translate(error, !isRead && LeavesOpen(error.Status));
    }

    /// <summary>
    /// The member's certificate was not accepted. That does not change by itself, so it is useless to try again.
    /// </summary>
    public static bool IsUntrusted(Exception error) => Causes(error).Any(cause => cause is AuthenticationException);

    /// <summary>Returns the advice that a member has sent beside an error; null if there is none.</summary>
    public static string? AdviceOf(RpcException error) =>
        error.Trailers.GetValueBytes(EtcdException.AdviceTrailer) is { } advice ? Encoding.UTF8.GetString(advice) : null;

    /// <summary>Converts an error that a member returned. It keeps the code, the text and the advice.</summary>
    public static EtcdException Translate(RpcException error, bool mayHaveHappened = false) =>
        EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.Compacted ? new EtcdCompactedException(0, error)
            : new EtcdException(error.StatusCode, error.Status.Detail, error)
            {
                Advice = AdviceOf(error),
                MayHaveHappened = mayHaveHappened,

                // etcd 3.4 reports its own time limit with the code Unknown (spec 02 §8).
                IsTransient = error.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded
                    || error.Status.Detail == "context deadline exceeded" || WasTurnedAway(error)
                    || EtcdErrors.KindOf(error.Status.Detail) is EtcdErrorKind.NotCapable or EtcdErrorKind.TooManyRequests,
            };

    /// <summary>
    /// Finds the message that names the cause. It is usually the innermost one. For a refused connection it is the one around it,
    /// which also has the address.
    /// </summary>
    public static string Reason(Exception error)
    {
        Exception first = (error as RpcException)?.Status.DebugException ?? error, cause = first;
        while (cause.InnerException is { } inner && !(cause is HttpRequestException && inner is SocketException))
        {
            cause = inner;
        }

        if (cause is RpcException call)
        {
            return call.Status.Detail;
        }

        // The messages of these two already name the cause.
        return cause is TlsAlertException or AuthenticationException ? cause.Message
            : Causes(first).Select(ForeignProse.OfHttp2Connection).OfType<string>().FirstOrDefault(cause.Message);
    }

    private static bool HasHttp2Error(RpcException error, long code) =>
        Causes(error.Status.DebugException).Any(cause => cause is HttpProtocolException http && http.ErrorCode == code);

    private static bool LeavesOpen(Status status) => status.StatusCode switch
    {
        StatusCode.DeadlineExceeded or StatusCode.Cancelled or StatusCode.Internal => true,
        StatusCode.Unavailable => !s_refusals.Contains(EtcdErrors.KindOf(status.Detail)),
        StatusCode.Unknown => !status.Detail.StartsWith("etcdserver: ", StringComparison.Ordinal),
        StatusCode.ResourceExhausted => !IsAboutRequest(status.Detail),
        _ => false,
    };

    /// <summary>
    /// RESOURCE_EXHAUSTED also stands for a lost response: one above the client's limit, a stream that a proxy has reset, and
    /// what members and proxies of Quorate 0.3 had no memory for.
    /// </summary>
    private static bool IsAboutRequest(string error) => error.StartsWith("etcdserver: ", StringComparison.Ordinal)
        ? !error.Contains(" response ", StringComparison.Ordinal)
        : EtcdErrors.KindOf(error) == EtcdErrorKind.MessageIsTooLarge;

    private static bool FoundNoConnection(Exception? cause) => cause switch
    {
        // The new connection had ended before the request was put on it. Later failures have a cause or an error code.
        HttpRequestException { InnerException: null, HttpRequestError: HttpRequestError.Unknown } => true,
        HttpRequestException http => http.HttpRequestError
            is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError,
        NoConnectionException or SocketException or TimeoutException => true,

        // The timeout for the connection expired. If the time of the call expires, gRPC reports the status DeadlineExceeded.
        OperationCanceledException cancelled => cancelled.GetBaseException() is TimeoutException,
        _ => false,
    };

    public static IEnumerable<Exception> Causes(Exception? error)
    {
        for (Exception? cause = error; cause is not null; cause = cause.InnerException)
        {
            yield return cause;
        }
    }
}
