using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>Finds out whether the connection of a call has failed, and explains errors to users.</summary>
internal static class CallFailure
{
    /// <summary>
    /// The HTTP/2 error code HTTP_1_1_REQUIRED (RFC 9113 §7). A member's ports for peers and metrics, which speak only HTTP/1.1,
    /// refuse a connection with it.
    /// </summary>
    private const long Http11Required = 0xd;

    /// <summary>
    /// Whether the call found no connection that would take it. No member has processed it then, so even a write can be repeated.
    /// </summary>
    public static bool FoundNoConnection(RpcException error) =>
        FoundNoConnection(error.Status.DebugException) || HasHttp2Error(error, Http11Required) || IsRefusedStream(error);

    /// <summary>
    /// Whether the server refused the HTTP/2 stream without processing it, because the member is stopping or the connection has
    /// too many streams. That excludes a refusal of the whole connection, by a member that waits to join.
    /// </summary>
    public static bool IsRefusedStream(RpcException error) =>
        error.Status.DebugException is not NoConnectionException && HasHttp2Error(error, DuplexRetryGuard.RefusedStream);

    /// <summary>
    /// Whether the HTTP/2 stream was reset, or its whole connection ended with an error code. The two cannot be told apart,
    /// because .NET throws the same exception for both.
    /// </summary>
    public static bool IsHttp2Error(RpcException error) =>
        Causes(error.Status.DebugException).Any(cause => cause is HttpProtocolException);

    /// <summary>The connection was lost during the call. The member may have received the request.</summary>
    public static bool LostConnection(RpcException error) => error.StatusCode != StatusCode.DeadlineExceeded
        && !FoundNoConnection(error) && Causes(error.Status.DebugException)
            .Any(cause => cause is IOException or SocketException or HttpRequestException or ObjectDisposedException);

    /// <summary>Converts the error of a call to the exception that users of the library get.</summary>
    /// <param name="isRead">The call changes nothing, so <see cref="EtcdException.MayHaveHappened"/> is false.</param>
    /// <param name="request">The message that was sent, if it is known.</param>
    public static EtcdException Explain(RpcException error, bool isRead, IMessage? request = null)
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
            : Translate(error, !isRead && !error.Is(ErrorTraits.Refused) && !IsAboutSizeOf(request, error));
    }

    /// <summary>
    /// Whether TLS authentication failed, as when the member's certificate is not trusted. That does not change by itself, so it
    /// is useless to try again.
    /// </summary>
    public static bool IsUntrusted(Exception error) => Causes(error).Any(cause => cause is AuthenticationException);

    /// <summary>
    /// Returns the hint on what to do about an error, which a member can send in a gRPC trailer; null if there is none.
    /// </summary>
    public static string? AdviceOf(RpcException error) =>
        error.Trailers.GetValueBytes(EtcdException.AdviceTrailer) is { } advice ? Encoding.UTF8.GetString(advice) : null;

    /// <summary>
    /// Converts an error that a member returned. The error for a compacted revision becomes an <c>EtcdCompactedException</c>; any
    /// other keeps its code, text and advice.
    /// </summary>
    public static EtcdException Translate(RpcException error, bool mayHaveHappened = false) =>
        EtcdErrors.KindOf(error.Status.Detail) == EtcdErrorKind.Compacted ? new EtcdCompactedException(0, error)
            : new EtcdException(error.StatusCode, error.Status.Detail, error)
            {
                Advice = AdviceOf(error),
                MayHaveHappened = mayHaveHappened,

                IsTransient = error.Is(ErrorTraits.Transient),
            };

    /// <summary>
    /// Finds the message that names the cause. It is usually that of the innermost exception. For a socket error, such as a
    /// refused connection, it is that of the enclosing <c>HttpRequestException</c>, which also has the address.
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

        // The message of a TLS alert or an authentication error already names the cause. For other errors, look for a clearer
        // one.
        return cause is TlsAlertException or AuthenticationException ? cause.Message
            : Causes(first).Select(LibraryErrorRewriter.OfHttp2Connection).OfType<string>().FirstOrDefault(cause.Message);
    }

    /// <summary>
    /// Whether an error about a message that is too large refers to the request, which then had no effect. gRPC uses the same
    /// text for a request and for a response, so the size in the text is compared with that of the request.
    /// </summary>
    private static bool IsAboutSizeOf(IMessage? request, RpcException error) => request is not null
        && error.Is(ErrorTraits.TooLarge)
        && error.Status.Detail.Contains($"({request.CalculateSize()} vs. ", StringComparison.Ordinal);

    private static bool HasHttp2Error(RpcException error, long code) =>
        Causes(error.Status.DebugException).Any(cause => cause is HttpProtocolException http && http.ErrorCode == code);

    private static bool FoundNoConnection(Exception? cause) => cause switch
    {
        // .NET throws this bare exception if a new connection ended before the request was written to it. A failure after that
        // point has an inner exception or a specific error code.
        HttpRequestException { InnerException: null, HttpRequestError: HttpRequestError.Unknown } => true,
        HttpRequestException http => http.HttpRequestError
            is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError,
        NoConnectionException or SocketException or TimeoutException => true,

        // A cancellation caused by a timeout means that connecting took too long. It cannot be the call's own deadline, which
        // gRPC reports with the status DeadlineExceeded instead.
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
