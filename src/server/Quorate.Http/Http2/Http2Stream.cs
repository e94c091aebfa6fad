using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Http.Http2;

/// <summary>A stream of an HTTP/2 connection: one request and its response (RFC 9113 §5.1).</summary>
internal sealed class Http2Stream(Http2Connection connection, uint id, RequestHead head, long sendWindow)
    : GrpcStreamBase(head, connection.Accounts.ChargesOf(head.Token))
{
    /// <summary>
    /// Created on first use, either when the call asks for its token or when it is aborted. If both happen at once, a
    /// compare-and-swap ensures that they use the same source.
    /// </summary>
    private CancellationTokenSource? _aborted;

    public Http2Connection Connection => connection;

    public uint Id => id;

    /// <summary>
    /// The number of response bytes that the client currently accepts. The connection's lock guards this property and all others
    /// up to <see cref="IsClosed"/>.
    /// </summary>
    public long SendWindow { get; set; } = sendWindow;

    /// <summary>The number of bytes that the client may still send.</summary>
    public long ReceiveWindow { get; set; }

    /// <summary>The number of bytes that were read but not yet returned to the client's window.</summary>
    public long Unacknowledged { get; set; }

    /// <summary>The number of bytes of the request body that have arrived.</summary>
    public long Received { get; set; }

    /// <summary>The body that waits to be sent; null if there is none.</summary>
    public PendingBody? Pending { get; set; }

    /// <summary>Whether the stream is in the queue of streams that can send.</summary>
    public bool IsQueued { get; set; }

    /// <summary>
    /// Whether a message was cancelled after a part of it was sent. Nothing else may follow on the stream then.
    /// </summary>
    public bool IsTorn { get; set; }

    /// <summary>
    /// Whether the budget has evicted the response before any part of it was sent. Sending it then fails with a shortage of
    /// memory.
    /// </summary>
    public bool IsEvicted { get; set; }

    /// <summary>Whether the client has sent its whole request.</summary>
    public bool HasEnded { get; set; }

    /// <summary>
    /// Whether the stream's memory is counted against the listener's limit, so that closing it must release that memory.
    /// </summary>
    public bool IsCounted { get; set; }

    /// <summary>Whether the stream is closed, so that nothing more may be written.</summary>
    public bool IsClosed { get; set; }

    /// <summary>
    /// Whether the server is working on the call and will finish it without further events, so that a shutdown should wait for
    /// it. That excludes streams and plain HTTP requests whose response has begun, which may last for any time.
    /// </summary>
    public bool IsInProgress => IsStarted && Pending is null
        && !(Head.GrpcMethod is { } method ? method.IsLongLived || (method.IsStream && IsBegun) : IsBegun);

    /// <summary>The ASP.NET side of a request that is not a gRPC call; otherwise null.</summary>
    public HttpExchange? Exchange { get; set; }

    public override bool HasBegun => IsBegun;

    /// <inheritdoc cref="HasBegun"/>
    public bool IsBegun { get; set; }

    public override EndPoint? RemoteEndPoint => connection.Context.RemoteEndPoint;

    public override ITlsConnectionFeature? Tls => connection.Features.Get<ITlsConnectionFeature>();

    public override CancellationToken Aborted => AbortSource.Token;

    public override bool IsAborted => Volatile.Read(ref _aborted) is { IsCancellationRequested: true };

    private CancellationTokenSource AbortSource => LazyInitializer.EnsureInitialized(ref _aborted, () => new());

    public void Abort()
    {
        // Cancel asynchronously, because callbacks of the token could run for long on this thread.
        _ = AbortSource.CancelAsync();
        Exchange?.Abort();
    }

    public override HttpContext CreateContext() => HttpExchange.ContextOf(this);

    public override bool TryRespond(ReadOnlySpan<byte> message) => connection.Responses.TryRespond(this, message);

    public override Task RespondAsync(IBody message, CancellationToken cancellation) =>
        connection.Responses.SendAsync(this, message, isLast: true, cancellation);

    public override bool TrySend(ReadOnlySpan<byte> message, bool hasMore) =>
        connection.Responses.TrySend(this, message, hasMore);

    public override Task SendAsync(IBody message, CancellationToken cancellation) =>
        connection.Responses.SendAsync(this, message, isLast: false, cancellation);

    public override void End() => connection.Responses.End(this);

    public override void End(int status, IEnumerable<KeyValuePair<string, string>> fields) =>
        connection.Responses.SendFields(this, IsBegun ? null : status, fields, isLast: true);

    public override void BreakOff() => connection.Responses.BreakOff(this);

    public override void Refill(int count) => connection.Requests.Refill(this, count);

    public override Task WaitUntilSentAsync() => connection.Responses.WaitUntilSentAsync();
}
