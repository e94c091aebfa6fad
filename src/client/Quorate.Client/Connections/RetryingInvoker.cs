using Grpc.Core;
using Quorate.Client.Namespacing;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client.Connections;

/// <summary>
/// The invoker that the function of <c>EtcdClient.CallAsync</c> gets. It keeps the function's request for all attempts and for
/// the error's text, so the function runs only once, and may have side effects such as taking its request from a queue.
/// </summary>
internal sealed class RetryingInvoker(ClusterConnection connection, bool isRead, TimeSpan? timeout, KeyNamespace? keys,
    CancellationToken cancellation) : CallInvoker
{
    /// <summary>Runs a function that starts a unary call, and returns the response.</summary>
    /// <exception cref="EtcdException">The cluster refused the request, or no member can be reached.</exception>
    public async Task<T> RunAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call)
    {
        cancellation.ThrowIfCancellationRequested();
        try
        {
            return await call(this, new CallOptions(cancellationToken: cancellation)).ResponseAsync.ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            throw error.Status.DebugException as EtcdException ?? CallFailure.Explain(error, isRead);
        }
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request)
    {
        AsyncUnaryCall<TResponse>? last = null;
        Task<TResponse> response = SendAsync();
        return new(response, GetHeadersAsync, _ => Last().GetStatus(), _ => Last().GetTrailers(), _ => last?.Dispose(), this);

        async Task<TResponse> SendAsync()
        {
            try
            {
                return await connection.CallAsync(request,
                    (calls, own, message) => last = calls.AsyncUnaryCall(method, host, Combine(own, options), message),
                    isRead, timeout, cancellation, keys).ConfigureAwait(false);
            }
            catch (EtcdException error)
            {
                // A function that handles the failure of its call expects gRPC's exception. RunAsync unwraps it again.
                throw new RpcException(new Status(error.Code, error.Detail, error));
            }
        }

        async Task<Metadata> GetHeadersAsync(object? _)
        {
            await ((Task)response).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return last is null ? Metadata.Empty : await last.ResponseHeadersAsync.ConfigureAwait(false);
        }

        AsyncUnaryCall<TResponse> Last() => last ?? throw new InvalidOperationException("the call has not reached a member");
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw NotUnary();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw NotUnary();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw NotUnary();

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw NotUnary();

    private static NotSupportedException NotUnary() => new("CallAsync makes only asynchronous unary calls");

    /// <summary>Adds the token, the deadline and the cancellation of an attempt, unless the function has set its own.</summary>
    private static CallOptions Combine(CallOptions own, CallOptions given)
    {
        if (own.Headers is { } added)
        {
            Metadata headers = given.Headers ?? Metadata.Empty;
            given = given.WithHeaders([.. added.Where(entry => headers.Get(entry.Key) is null), .. headers]);
        }

        if (given.Deadline is null && own.Deadline is { } deadline)
        {
            given = given.WithDeadline(deadline);
        }

        return given.CancellationToken.CanBeCanceled ? given : given.WithCancellationToken(own.CancellationToken);
    }
}
