using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.IO.Compression;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using Google.Protobuf;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// A client that makes many calls with large requests or responses at once, and reads only the start of each response.
/// </summary>
internal sealed class UnreadCalls : IAsyncDisposable
{
    /// <summary>
    /// The number of bytes to read from each response: enough to get past a watch's "created" response to its events.
    /// </summary>
    private const int StartSize = 1024;

    private readonly CancellationTokenSource _ending = new();
    private readonly HttpMessageInvoker _http = new(new SocketsHttpHandler
    {
        UseProxy = false,
        SslOptions = { RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null },
    });

    /// <summary>
    /// The responses and sockets to dispose at the end. Canceling a read does not close an HTTP/2 stream, but disposing the
    /// response does.
    /// </summary>
    private readonly ConcurrentQueue<IDisposable> _open = [];
    private readonly Task[] _calls;
    private int _uploaded;

    public UnreadCalls(HeavyCall call, string url, Form form)
    {
        (IMessage? Request, byte[] Body) last = (null, []);
        _calls = new Task[call.Count];
        for (int number = 0; number < call.Count; number++)
        {
            IMessage request = call.Request(number);
            last = ReferenceEquals(request, last.Request) ? last : (request, Encode(request, form));
            _calls[number] = RunAsync(call, url, form, last.Body);
        }
    }

    public enum Form
    {
        Grpc,
        Gzip,
        JsonOnHttp1,
        JsonOnHttp2,
        WebSocket,
    }

    /// <summary>
    /// The outcome of each call so far: "begun" (the response has started), "refused" (the server lacked memory), "broken off"
    /// (the call was aborted), or the text of any other response.
    /// </summary>
    public ConcurrentQueue<string> Outcomes { get; } = [];

    /// <summary>
    /// The number of calls that will make no further progress. Such a call either has an entry in <c>Outcomes</c>, or is
    /// deliberately holding back the last byte of its request.
    /// </summary>
    public int Arrived => Outcomes.Count + Volatile.Read(ref _uploaded);

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await Task.WhenAll(_calls);
        foreach (IDisposable open in _open)
        {
            open.Dispose();
        }

        _http.Dispose();
        _ending.Dispose();
    }

    public static byte[] Encode(IMessage request, Form form)
    {
        if (form is not (Form.Grpc or Form.Gzip))
        {
            return Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(request));
        }

        var frame = new MemoryStream();
        frame.Write([form == Form.Gzip ? (byte)1 : (byte)0, 0, 0, 0, 0]);
        using (Stream message = form == Form.Gzip ? new GZipStream(frame, CompressionLevel.Fastest) : frame)
        {
            request.WriteTo(message);
        }

        byte[] bytes = frame.ToArray();
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(1), bytes.Length - 5);
        return bytes;
    }

    private static string OutcomeOf(ReadOnlySpan<byte> start, string status)
    {
        string answer = $"{status} {Encoding.UTF8.GetString(start)}";
        bool isRefused = status.StartsWith("8 ", StringComparison.Ordinal)
            || status.StartsWith("14 etcdserver: the memory for requests", StringComparison.Ordinal)
            || answer.Contains("code\":8", StringComparison.Ordinal);
        return (isRefused, start.Length == StartSize) switch
        {
            (true, _) => "refused",
            (_, true) => "begun",
            _ => answer,
        };
    }

    private async Task RunAsync(HeavyCall call, string url, Form form, byte[] body)
    {
        try
        {
            await (form == Form.WebSocket ? StartSocketAsync(call, url, body) : StartRequestAsync(call, url, form, body));
        }
        catch (Exception error) when (error is IOException or HttpRequestException or WebSocketException
            or OperationCanceledException)
        {
            Outcomes.Enqueue("broken off");
        }
    }

    private async Task StartRequestAsync(HeavyCall call, string url, Form form, byte[] body)
    {
        bool isGrpc = form is Form.Grpc or Form.Gzip;
        using var request = new HttpRequestMessage(HttpMethod.Post, url + (isGrpc ? $"/etcdserverpb.{call.Method}" : call.Path))
        {
            Version = form == Form.JsonOnHttp1 ? HttpVersion.Version11 : HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = call.Stalls ? new StalledContent(body, this) : new ByteArrayContent(body),
        };
        request.Content.Headers.ContentType = new(isGrpc ? "application/grpc" : "application/json");
        request.Headers.Add("grpc-encoding", form == Form.Gzip ? "gzip" : "identity");
        HttpResponseMessage response = await _http.SendAsync(request, _ending.Token);
        _open.Enqueue(response);
        byte[] start = new byte[StartSize];
        Stream content = await response.Content.ReadAsStreamAsync(_ending.Token);
        int length = await content.ReadAtLeastAsync(start, StartSize, throwOnEndOfStream: false, _ending.Token);
        IEnumerable<string> status = response.Headers.Concat(response.TrailingHeaders)
            .Where(field => field.Key is "grpc-status" or "grpc-message").SelectMany(field => field.Value);
        Outcomes.Enqueue(OutcomeOf(start.AsSpan(0, length), string.Join(' ', status)));
    }

    private async Task StartSocketAsync(HeavyCall call, string url, byte[] body)
    {
        var socket = new ClientWebSocket();
        _open.Enqueue(socket);
        await socket.ConnectAsync(new Uri($"ws{url["http".Length..]}{call.Path}?method=POST"), _http, _ending.Token);
        await socket.SendAsync(body, WebSocketMessageType.Text, endOfMessage: !call.Stalls, _ending.Token);
        Interlocked.Add(ref _uploaded, call.Stalls ? 1 : 0);
        byte[] start = new byte[StartSize];
        int length = 0;
        while (length < StartSize && socket.State == WebSocketState.Open)
        {
            length += (await socket.ReceiveAsync(start.AsMemory(length), _ending.Token)).Count;
        }

        Outcomes.Enqueue(OutcomeOf(start.AsSpan(0, length), ""));
    }

    private sealed class StalledContent(byte[] body, UnreadCalls calls) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, calls._ending.Token);

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context,
            CancellationToken cancellationToken)
        {
            await stream.WriteAsync(body.AsMemory(..^1), cancellationToken);
            await stream.FlushAsync(cancellationToken);
            Interlocked.Increment(ref calls._uploaded);
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = body.Length;
            return true;
        }
    }
}
