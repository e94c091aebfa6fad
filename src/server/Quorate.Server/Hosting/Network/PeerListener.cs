using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Server.Api.Endpoints;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Peers;

namespace Quorate.Server.Hosting.Network;

/// <summary>
/// The listener for other members, which starts before the member itself. When all members of a new cluster start at once, each
/// asks the others whether the cluster already exists. Members that are still starting answer at once that they do not know,
/// instead of letting the others wait.
/// </summary>
/// <param name="isNewCluster">Whether this is the first start of an initial member, which cannot know of a cluster.</param>
/// <param name="calls">
/// For a member that has --join and no data, records the member ids to which peers address their requests; null for any other
/// member.
/// </param>
internal sealed class PeerListener(PeerTransport transport, bool isNewCluster, OwnIdsExpectedByPeers? calls) : IAsyncDisposable
{
    private readonly TaskCompletionSource<RequestDelegate> _answers = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task<WebApplication>? _application;

    public void Begin(HttpListeners listeners, IReadOnlyList<EtcdUrl> urls, TlsAcceptor gate) => _application =
        Task.Run(() => listeners.StartAsync(urls, ListenerKind.Peer, gate, application => application.Run(AnswerAsync)));

    /// <summary>
    /// Passes all requests to the endpoints of the member, which has now started. That includes requests that have been waiting
    /// for it. Returns the listener that <see cref="Begin"/> has started.
    /// </summary>
    public Task<WebApplication> OpenAsync(PeerEndpoints endpoints)
    {
        _answers.TrySetResult(endpoints.HandleAsync);
        return _application!;
    }

    /// <summary>Closes the listener if the member has not started.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!_answers.TrySetCanceled() || _application is null)
        {
            return;
        }

        try
        {
            await (await _application.ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);
        }
        catch (IOException)
        {
            // The listener has failed to start, so there is nothing to close. The member has not started either, and its error
            // must not be hidden by this one.
        }
    }

    private async Task AnswerAsync(HttpContext context)
    {
        // The Origin header alone does not reveal every page. After DNS rebinding, a GET has none, and it could open a stream of
        // Raft messages.
        if (context.Request.Headers.Origin.Count > 0 || BrowserOrigin.IsBrowser(context.Request))
        {
            await HttpEndpoints.TextAsync(context, StatusCodes.Status403Forbidden,
                "the peer port serves no browsers; the console is at the client port\n");
            return;
        }

        if (!_answers.Task.IsCompleted && (calls is not null || (isNewCluster && context.Request.Path == "/members")))
        {
            calls?.Record(context.Request.Headers[PeerHeaders.RaftTo], context.Request.Headers[PeerHeaders.PeerUrls]);
            context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            return;
        }

        if (!_answers.Task.IsCompleted && await transport.TryReceiveDatabaseAsync(context).ConfigureAwait(false))
        {
            return;
        }

        RequestDelegate answer = await _answers.Task.WaitAsync(context.RequestAborted);
        await answer(context);
    }
}
