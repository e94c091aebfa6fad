using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Http.Listening;

/// <summary>
/// The wrapper that Kestrel receives in place of a connection that may move to a <see cref="Http2ConnectionGroup"/>. After the
/// move, Kestrel regards the wrapper as ended and disposes it, while the actual connection stays open.
/// </summary>
internal sealed class DetachableConnection : ConnectionContext, IConnectionLifetimeNotificationFeature
{
    private readonly CancellationTokenSource _closeRequested = new();
    private readonly TaskCompletionSource<Http2ConnectionGroup.Check> _detaching = new();
    private readonly ConnectionContext _inner;
    private readonly Http2ConnectionGroup _group;
    private bool _isDetached;

    public DetachableConnection(ConnectionContext inner, Http2ConnectionGroup group)
    {
        (_inner, _group) = (inner, group);
        (LocalEndPoint, RemoteEndPoint) = (inner.LocalEndPoint, inner.RemoteEndPoint);
        ConnectionClosedRequested = _closeRequested.Token;
    }

    public CancellationToken ConnectionClosedRequested { get; set; }

    public override IFeatureCollection Features => _inner.Features;

    public override string ConnectionId { get => _inner.ConnectionId; set => _inner.ConnectionId = value; }

    public override IDictionary<object, object?> Items { get => _inner.Items; set => _inner.Items = value; }

    public override IDuplexPipe Transport { get => _inner.Transport; set => _inner.Transport = value; }

    /// <summary>
    /// Passes the actual connection to the next middleware. Completes when that connection has ended or has moved to the group.
    /// </summary>
    public async Task ServeAsync(ConnectionDelegate next)
    {
        using CancellationTokenRegistration closing = Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>()
            .ConnectionClosedRequested.Register(RequestClose);
        Features.Set<IConnectionLifetimeNotificationFeature>(this);
        Features.Set(this);
        Task serving = next(_inner);
        _isDetached = await Task.WhenAny(serving, _detaching.Task).ConfigureAwait(false) != serving
            && _group.TryAdd(this, await _detaching.Task.ConfigureAwait(false), serving);
        if (!_isDetached)
        {
            await serving.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Moves the connection to its group, unless the server is stopping. From then on it gets no heartbeats from Kestrel, and the
    /// group runs the given check instead.
    /// </summary>
    public void Detach(Http2ConnectionGroup.Check check) => _detaching.SetResult(check);

    public void RequestClose() => _closeRequested.Cancel();

    public override void Abort(ConnectionAbortedException abortReason) => _inner.Abort(abortReason);

    /// <summary>Disposes the actual connection.</summary>
    public ValueTask CloseAsync() => _inner.DisposeAsync();

    public override ValueTask DisposeAsync() => _isDetached ? base.DisposeAsync() : CloseAsync();
}
