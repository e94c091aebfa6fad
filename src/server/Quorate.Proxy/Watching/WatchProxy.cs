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
    public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
    {
        using var stream = new ClientWatchStream(upstream.Client, shared, Upstream.HeadersOf(context), Upstream.CallerOf(context),
            upstream.AccountOf(context));
        (context as ClientCall)?.Progressed += stream.Answers.Touch;
        await leader.RunAsync(context, cancellation => stream.RunAsync(requestStream, responseStream, cancellation))
            .ConfigureAwait(false);
    }
}
