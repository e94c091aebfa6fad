using Grpc.Core;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Lets the server abort a response that is sent from the database as fast as the client receives it. The server does so if a
/// slow client makes the response hold memory or old database pages for too long. The call then ends with an error.
/// </summary>
internal sealed class AbortableResponse(CancellationToken call) : IDisposable
{
    private readonly CancellationTokenSource _ended = CancellationTokenSource.CreateLinkedTokenSource(call);

    /// <summary>The token for each write to the client. It is cancelled by <c>End</c>, or when the call is cancelled.</summary>
    public CancellationToken Token => _ended.Token;

    /// <summary>
    /// Aborts the response by cancelling <c>Token</c>. Any thread may call this, even after the response has ended.
    /// </summary>
    public void End()
    {
        try
        {
            _ended.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The response has already ended, so there is nothing to abort.
        }
    }

    /// <summary>Waits for a write to the client. Throws UNAVAILABLE if the server has aborted the response meanwhile.</summary>
    public async Task SendAsync(Task write)
    {
        try
        {
            await write.ConfigureAwait(false);
            _ended.Token.ThrowIfCancellationRequested();
        }
        catch (Exception error) when (_ended.IsCancellationRequested && !call.IsCancellationRequested)
        {
            throw new RpcException(
                new Status(StatusCode.Unavailable, "etcdserver: the client receives the response too slowly", error));
        }
    }

    public void Dispose() => _ended.Dispose();
}
