using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Http.Http2;

/// <summary>A stream of an HTTP/2 connection: one request and its response (RFC 9113 §5.1).</summary>
internal sealed class Http2Stream(Http2Connection connection, uint id, RequestHead head, long sendWindow)
    : GrpcStreamBase(head, connection.Accounts.ChargesOf(head.Token))
{
    /// <summary>
    /// The source of <c>Aborted</c>. It is created on first use, either when the call asks for its token or when it is aborted.
    /// If both happen at once, a compare-and-swap ensures that they use the same source.
    /// </summary>
    private CancellationTokenSource? _aborted;

    public Http2Connection Connection => connection;

    public uint Id => id;

    /// <summary>
    /// The number of response bytes that the client currently accepts on this stream. It is negative if the client has lowered
    /// its initial window below what was already sent. The connection's lock guards it.
    /// </summary>
    public long SendWindow { get; set; } = sendWindow;

    /// <summary>
    /// The number of bytes that the client may still send on this stream before that is a flow-control error. It can exceed the
    /// announced window (see <c>ReceiveWindows.EnforcedWindow</c>). The connection's lock guards it.
    /// </summary>
    public long ReceiveWindow { get; set; }

    /// <summary>
    /// The bytes by which the client's window is to be reopened, but for which no WINDOW_UPDATE was written yet. The connection's
    /// lock guards it.
    /// </summary>
    public long Unacknowledged { get; set; }

    /// <summary>The number of bytes of the request body that have arrived. Only the reading thread uses it.</summary>
    public long Received { get; set; }

    /// <summary>The response body that waits to be sent; null if there is none. The connection's lock guards it.</summary>
    public PendingBody? Pending { get; set; }

    /// <summary>
    /// Whether the stream was put into the <c>ResponseScheduler</c>'s queue of streams that can send, and has not had its turn
    /// since. The connection's lock guards it.
    /// </summary>
    public bool IsQueued { get; set; }

    /// <summary>
    /// Whether a message was cancelled after a part of it was sent. The stream is then reset instead of being ended with
    /// trailers. The connection's lock guards this flag.
    /// </summary>
    public bool IsTorn { get; set; }

    /// <summary>
    /// Whether a unary response was broken off for lack of memory before any part of its body was sent. Sending the body then
    /// fails with RESOURCE_EXHAUSTED. The connection's lock guards this flag.
    /// </summary>
    public bool IsEvicted { get; set; }

    /// <summary>
    /// Whether no more of the request is expected, because the client has sent all of it or has reset the stream, or because the
    /// connection has ended.
    /// </summary>
    public bool HasEnded { get; set; }

    /// <summary>
    /// Whether <c>StreamTable.TryCount</c> has accepted the stream, so that closing it must subtract its memory from the counts
    /// of the listener and the connection. Only streaming and long-lived gRPC calls are counted.
    /// </summary>
    public bool IsCounted { get; set; }

    /// <summary>Whether the stream is closed, so that nothing more may be written. The connection's lock guards it.</summary>
    public bool IsClosed { get; set; }

    /// <summary>
    /// Whether the server is working on the call and will finish it without further events, so that a shutdown should wait for
    /// it. That excludes a call whose response waits for the client (<c>Pending</c>), and a long-lived method. It also excludes a
    /// plain HTTP request whose response has begun, because that may last for any time.
    /// </summary>
    public bool IsInProgress => IsStarted && Pending is null && Call is not { AwaitsOtherCalls: true }
        && !(Head.GrpcMethod?.IsLongLived ?? IsBegun);

    /// <summary>The ASP.NET side of a request that is not a gRPC call; otherwise null.</summary>
    public AspNetRequestAdapter? Exchange { get; set; }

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

    public override HttpContext CreateContext() => AspNetRequestAdapter.ContextOf(this);

    public override bool TryRespond(ReadOnlySpan<byte> message) => connection.Responses.TryRespond(this, message);

    public override Task RespondAsync(IOutgoingBody message, CancellationToken cancellation) =>
        connection.Responses.SendAsync(this, message, isLast: true, cancellation);

    public override bool TrySend(ReadOnlySpan<byte> message, bool hasMore) =>
        connection.Responses.TrySend(this, message, hasMore);

    public override Task SendAsync(IOutgoingBody message, CancellationToken cancellation) =>
        connection.Responses.SendAsync(this, message, isLast: false, cancellation);

    public override void End() => connection.Responses.End(this);

    public override void End(int status, IEnumerable<KeyValuePair<string, string>> fields) =>
        connection.Responses.SendFields(this, IsBegun ? null : status, fields, isLast: true);

    public override void BreakOff() => connection.Responses.BreakOff(this);

    public override void Refill(int count) => connection.Requests.Refill(this, count);

    public override Task WaitUntilSentAsync() => connection.Responses.WaitUntilSentAsync();
}
