using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Watching;

/// <summary>Carries one watch, on a stream of its own or on a shared one. Its reader reopens it to resume.</summary>
internal abstract class WatchChannel : IDisposable
{
    private readonly SemaphoreSlim _writing = new(1, 1);

    public bool IsOpen => Call is not null;

    public WatchResponse Current => Call!.ResponseStream.Current;

    public virtual bool IsShared => false;

    /// <summary>The header of the latest progress report after which the watch can resume; null if there is none.</summary>
    public abstract ResponseHeader? Reached { get; }

    /// <summary>The group for the next stream, if the client itself has taken the watch off this one; otherwise null.</summary>
    public virtual StreamGroup? DisplacedTo => null;

    /// <summary>Whether the member is working through requests for new watches, so that this one may just be queued.</summary>
    public virtual bool IsCreating => false;

    /// <summary>Whether the channel has ended the stream because the member is silent.</summary>
    public virtual bool HasGivenUp => false;

    protected AsyncDuplexStreamingCall<WatchRequest, WatchResponse>? Call { get; private set; }

    public async Task OpenAsync(WatchAttempt attempt, CancellationToken cancellation)
    {
        var request = new WatchCreateRequest(attempt.Wanted) { StartRevision = attempt.Next() };
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = Start(attempt, request);
        try
        {
            await call.SendAsync(new WatchRequest { CreateRequest = request }, cancellation).ConfigureAwait(false);
            Call = call;
        }
        catch
        {
            call.Dispose();
            throw;
        }
    }

    /// <summary>It takes no token, because the stream ends with that of its call.</summary>
    public virtual ValueTask<bool> MoveNextAsync() => new(Call!.ResponseStream.MoveNext(CancellationToken.None));

    /// <summary>Takes note of a response. Returns true if it only answers a request that the channel itself has made.</summary>
    public virtual bool TryTake(WatchResponse response) => false;

    public virtual Task RequestProgressAsync() => SendAsync(new WatchRequest { ProgressRequest = new() });

    public virtual void Close()
    {
        Call?.Dispose();
        Call = null;
    }

    public virtual void Dispose() => Call?.Dispose();

    protected abstract AsyncDuplexStreamingCall<WatchRequest, WatchResponse> Start(WatchAttempt attempt,
        WatchCreateRequest request);

    protected async Task SendAsync(WatchRequest request)
    {
        await _writing.WaitAsync().ConfigureAwait(false);
        try
        {
            await (Call?.SendAsync(request, CancellationToken.None) ?? Task.CompletedTask).ConfigureAwait(false);
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException)
        {
            // The stream has ended. The caller sends another request later.
        }
        finally
        {
            _writing.Release();
        }
    }
}
