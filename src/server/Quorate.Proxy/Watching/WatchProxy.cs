using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Proxy.Api;

namespace Quorate.Proxy.Watching;

/// <summary>
/// The watch service of the proxy. Watchers of the same range share one watch at a member once they are up to date.
/// </summary>
internal sealed class WatchProxy(Upstream upstream, SharedWatches shared, RequireLeaderEnforcer leader) : Watch.WatchBase
{
    private static readonly TimeSpan s_timeToSend = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private int _streams;

    public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
    {
        using var stream = new ClientWatchStream(upstream.Client, shared, Upstream.HeadersOf(context), Upstream.CallerOf(context),
            upstream.AccountOf(context));
        (context as ClientCall)?.Progressed += stream.Answers.Touch;
        Interlocked.Increment(ref _streams);
        try
        {
            await leader.RunAsync(context, async lost =>
            {
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(lost, _stopping.Token);
                await stream.RunAsync(requestStream, responseStream, context.CancellationToken, stop.Token).ConfigureAwait(false);
            }).ConfigureAwait(false);
        }
        catch (RpcException) when (_stopping.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, "grpc-proxy: the proxy is stopping"));
        }
        finally
        {
            Interlocked.Decrement(ref _streams);
        }
    }

    /// <summary>Ends all streams before the proxy stops, and gives their last progress notifications time to leave.</summary>
    public async Task EndStreamsAsync()
    {
        bool hasStreams = Volatile.Read(ref _streams) > 0;
        await _stopping.CancelAsync().ConfigureAwait(false);
        for (TimeSpan waited = TimeSpan.Zero; hasStreams && waited < ClientWatchStream.NoticeTime; waited += s_timeToSend)
        {
            hasStreams = Volatile.Read(ref _streams) > 0;
            await Task.Delay(s_timeToSend).ConfigureAwait(false);
        }
    }
}
