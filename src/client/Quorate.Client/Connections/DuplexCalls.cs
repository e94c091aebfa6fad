using Grpc.Core;

namespace Quorate.Client.Connections;

/// <summary>Sends messages on streams that may end at any time.</summary>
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
}
