using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol;

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Translates exceptions of the services into the errors that clients receive. It wraps each method when the services are bound,
/// so that it works the same for gRPC and the JSON gateway. If a call is traced, it also creates the span of the request.
/// </summary>
internal sealed class ErrorTranslation(ServiceBinderBase binder) : ServiceBinderBase
{
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, async (request, call) =>
        {
            try
            {
                return await (RequestSpans.IsTraced
                    ? RequestSpans.AroundAsync((Google.Protobuf.IMessage)request, () => handler!(request, call))
                    : handler!(request, call)).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                throw Translate(method, error, call);
            }
        });

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, (request, responses, call) =>
        {
            (call as ClientCall)?.Request = request;
            return TranslateAsync(method, () => handler!(request, responses, call), call);
        });

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        binder.AddMethod(method, (requests, responses, call) =>
            TranslateAsync(method, () => handler!(requests, responses, call), call));

    /// <summary>Translates an exception into the error that the client receives.</summary>
    public static Exception Translate(Exception error, ServerCallContext call) => error switch
    {
        RpcException => error,

        // Go's client retries a write at another endpoint after this text, but not after "no leader".
        EtcdException etcd when EtcdErrors.IsOutOfSpace(etcd) && CallMetadata.IsFromGo(call) =>
            new RpcException(new Status(StatusCode.Unavailable, "there is no connection available")),
        EtcdException etcd => new RpcException(new Status(etcd.Code, etcd.Message), EtcdException.TrailersOf(etcd.Advice)),
        OperationCanceledException when CallMetadata.IsOverdue(call) =>
            new RpcException(new Status(StatusCode.DeadlineExceeded, "context deadline exceeded")),
        OperationCanceledException => new RpcException(new Status(StatusCode.Cancelled, "context canceled")),
        _ => new RpcException(new Status(StatusCode.Unknown, error.Message)),
    };

    /// <summary>Runs the handler of a streaming method, and translates its exceptions.</summary>
    public static Task TranslateAsync(IMethod method, Func<Task> handler, ServerCallContext call)
    {
        try
        {
            return handler().ContinueWith(ended => TaskErrors.Of(ended) is { } error ? Failed(error) : ended,
                CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default).Unwrap();
        }
        catch (Exception error)
        {
            return Failed(error);
        }

        Task Failed(Exception error) => Task.FromException(Translate(method, error, call));
    }

    /// <summary>
    /// Translates an exception. The Lock and Election services report all of etcd's errors with the code Unknown (spec 03 §1).
    /// </summary>
    public static Exception Translate(IMethod method, Exception error, ServerCallContext call) =>
        error is EtcdException { Kind: not (EtcdErrorKind.LimitExceeded or EtcdErrorKind.MemberDiverged) } etcd
            && !EtcdErrors.IsOutOfSpace(etcd) && method.ServiceName.StartsWith("v3", StringComparison.Ordinal)
            ? new RpcException(new Status(StatusCode.Unknown, etcd.Message))
            : Translate(error, call);
}
