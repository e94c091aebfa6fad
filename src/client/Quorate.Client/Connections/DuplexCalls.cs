using Grpc.Core;

namespace Quorate.Client.Connections;

/// <summary>Helpers for bidirectional gRPC streams, whose connection may end at any time.</summary>
internal static class DuplexCalls
{
    /// <summary>
    /// Sends a message. If the connection has ended, the error has the same type as for any failed call, so that callers handle
    /// both in one place.
    /// </summary>
    /// <exception cref="RpcException">The call has failed.</exception>
    public static async Task SendAsync<TRequest, TResponse>(this AsyncDuplexStreamingCall<TRequest, TResponse> call,
        TRequest message, CancellationToken cancellation)
    {
        try
        {
            await call.RequestStream.WriteAsync(message, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not (RpcException or OperationCanceledException))
        {
            throw new RpcException(new Status(StatusCode.Unavailable, error.Message, error));
        }
    }

    /// <summary>Keeps .NET from reporting the exception of a task as unobserved if nobody awaits it.</summary>
    public static void Abandon(Task task) => _ = task.ContinueWith(static ended => ended.Exception, CancellationToken.None,
        TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

    /// <summary>Presents a stream with one request and one response as a unary call, so that it is retried like one.</summary>
    public static AsyncUnaryCall<TResponse> AsUnary<TRequest, TResponse>(Func<AsyncDuplexStreamingCall<TRequest, TResponse>> open,
        TRequest request)
    {
        AsyncDuplexStreamingCall<TRequest, TResponse>? call = null;
        Task<TResponse> response = ExchangeAsync();

        // Nobody awaits the response if the call is given up.
        Abandon(response);
        return new(response, Task.FromResult(Metadata.Empty), () => call!.GetStatus(), () => [], () => call?.Dispose());

        async Task<TResponse> ExchangeAsync()
        {
            using (call = open())
            {
                await call.SendAsync(request, CancellationToken.None).ConfigureAwait(false);
                return await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false)
                    ? call.ResponseStream.Current
                    : throw new RpcException(new Status(StatusCode.Unavailable, "the stream ended"));
            }
        }
    }
}
