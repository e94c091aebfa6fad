using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// A call of the gateway over a WebSocket, with which a browser can send several requests in one call. Each received message is a
/// part of the body of a POST request, and each line of the response is sent as a message (spec 01 §5.4).
/// </summary>
internal sealed class WebSocketCall(WebSocket socket)
{
    private const string Bearer = "Bearer";

    /// <summary>
    /// The maximum size in bytes of a WebSocket fragment. A longer line of the response is sent in fragments as it is written, so
    /// that it is never in memory as a whole.
    /// </summary>
    private const int FragmentSize = 16 * 1024;

    /// <summary>
    /// How long the client has to receive the rest of the response and finish the closing handshake, after either side has begun
    /// to close the WebSocket. Then the connection is aborted.
    /// </summary>
    private static readonly TimeSpan s_closeLimit = TimeSpan.FromSeconds(5);

    private readonly Pipe _requests = new();
    private readonly Pipe _responses = new();
    private bool _isInMessage;

    /// <param name="takesOne">
    /// Whether the method takes a single request. The body then ends with the first WebSocket message, and later ones are
    /// ignored.
    /// </param>
    /// <param name="answer">Handles the POST request that this class simulates from the WebSocket's messages.</param>
    public static async Task RunAsync(HttpContext http, bool takesOne, Func<HttpContext, Task> answer)
    {
        // Scripts in a browser cannot set the headers of a WebSocket request, so they pass "Bearer" and the token as the
        // requested subprotocols.
        string? token = http.WebSockets.WebSocketRequestedProtocols is [Bearer, var given] ? given : null;
        using WebSocket socket = await http.WebSockets.AcceptWebSocketAsync(token is null ? null : Bearer);

        // Cancelling an operation on a WebSocket aborts the connection. So there are two tokens: "ended" cancels only the call,
        // and "broken" cancels the socket's operations s_closeLimit later, which leaves time for an orderly close.
        using var broken = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(broken.Token);
        using CancellationTokenRegistration limit = ended.Token.Register(() => broken.CancelAfter(s_closeLimit));
        var call = new WebSocketCall(socket);
        Task receiving = call.ReceiveAsync(takesOne, ended, broken.Token), sending = call.SendAsync(broken.Token);
        await answer(call.Post(http, token, ended.Token));
        await call._responses.Writer.CompleteAsync();
        await sending;
        await ended.CancelAsync();
        await receiving;
    }

    private DefaultHttpContext Post(HttpContext http, string? token, CancellationToken aborted)
    {
        IHeaderDictionary headers = new HeaderDictionary();
        foreach ((string name, Microsoft.Extensions.Primitives.StringValues value) in http.Request.Headers)
        {
            headers[name] = value;
        }

        if (token is not null)
        {
            headers.Authorization = $"{Bearer} {token}";
        }

        var features = new FeatureCollection(http.Features);
        features.Set<IHttpRequestFeature>(new HttpRequestFeature
        {
            Method = "POST",
            Path = http.Request.Path,
            Headers = headers
        });
        features.Set<IRequestBodyPipeFeature>(new RequestBody(_requests.Reader));
        features.Set<IHttpResponseFeature>(new HttpResponseFeature());
        features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(_responses.Writer.AsStream()));
        features.Set<IHttpRequestLifetimeFeature>(
            new Lifetime(http.Features.GetRequiredFeature<IHttpRequestLifetimeFeature>()) { RequestAborted = aborted });
        return new DefaultHttpContext(features);
    }

    /// <summary>
    /// Receives requests until the client closes its side, which cancels the call. What arrives after the end of the call is
    /// discarded, because many clients read their refusal only when they have sent the whole request.
    /// </summary>
    private async Task ReceiveAsync(bool takesOne, CancellationTokenSource ended, CancellationToken broken)
    {
        Memory<byte> buffer = new byte[4096];
        bool isWhole = false;
        using CancellationTokenRegistration discarding = ended.Token.Register(_requests.Writer.CancelPendingFlush);
        try
        {
            while (await socket.ReceiveAsync(buffer, broken) is { MessageType: not WebSocketMessageType.Close } piece)
            {
                if (isWhole || ended.IsCancellationRequested)
                {
                    continue;
                }

                await _requests.Writer.WriteAsync(buffer[..piece.Count], broken);
                isWhole = takesOne && piece.EndOfMessage;
                if (isWhole)
                {
                    await _requests.Writer.CompleteAsync();
                }
            }
        }
        catch (Exception error) when (error is WebSocketException or OperationCanceledException)
        {
            // The client has disconnected, or has not closed its side in time.
        }

        await ended.CancelAsync();
    }

    /// <summary>Sends the response, then closes the server's side.</summary>
    private async Task SendAsync(CancellationToken cancellation)
    {
        PipeReader lines = _responses.Reader;
        try
        {
            while (true)
            {
                ReadResult read = await lines.ReadAsync(cancellation);
                ReadOnlySequence<byte> left = read.Buffer;
                while (left.PositionOf((byte)'\n') is { } end)
                {
                    await SendAsync(left.Slice(0, end), isEnd: true, cancellation);
                    left = left.Slice(left.GetPosition(1, end));
                }

                if (read.IsCompleted)
                {
                    await (left.IsEmpty && !_isInMessage ? default : SendAsync(left, isEnd: true, cancellation));
                    await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellation);
                    return;
                }

                if (left.Length >= FragmentSize)
                {
                    await SendAsync(left, isEnd: false, cancellation);
                    left = left.Slice(left.End);
                }

                lines.AdvanceTo(left.Start, left.End);
            }
        }
        catch (Exception error) when (error is WebSocketException or OperationCanceledException)
        {
            await lines.CompleteAsync();
        }
    }

    /// <param name="isEnd">True if the bytes end a WebSocket message; false if more fragments of it follow.</param>
    private async ValueTask SendAsync(ReadOnlySequence<byte> bytes, bool isEnd, CancellationToken cancellation)
    {
        do
        {
            ReadOnlySequence<byte> fragment = bytes.Slice(0, Math.Min(bytes.Length, FragmentSize));
            bytes = bytes.Slice(fragment.End);
            _isInMessage = !isEnd || !bytes.IsEmpty;
            await socket.SendAsync(fragment.IsSingleSegment ? fragment.First : fragment.ToArray(), WebSocketMessageType.Text,
                endOfMessage: !_isInMessage, cancellation);
        }
        while (!bytes.IsEmpty);
    }

    private sealed class Lifetime(IHttpRequestLifetimeFeature connection) : IHttpRequestLifetimeFeature
    {
        public CancellationToken RequestAborted { get; set; }

        public void Abort() => connection.Abort();
    }

    private sealed class RequestBody(PipeReader reader) : IRequestBodyPipeFeature
    {
        public PipeReader Reader => reader;
    }
}
