using System.Diagnostics;
using System.Globalization;
using System.Text;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>The context of a gRPC call for the services. It creates expensive parts only when they are used.</summary>
internal sealed class GrpcCall : ClientCall
{
    private readonly string _path;
    private readonly CallObserver _observer;
    private readonly GrpcCallHeaders _head;
    private HttpContext? _http;
    private Dictionary<object, object>? _state;
    private Metadata? _headers;

    public GrpcCall(GrpcStreamBase stream, string path, CallObserver observer)
        : base(stream, GrpcCallHeaders.Of(stream.Head).Timeout)
    {
        Stream = stream;
        (stream.IsStarted, stream.Call) = (true, this);
        _path = path;
        _observer = observer;
        _head = GrpcCallHeaders.Of(stream.Head);
        stream.ResponseHead = _head.ResponseFields;
    }

    public GrpcStreamBase Stream { get; }

    /// <summary>The memory that the handler has reserved for the response. It is disposed when the call ends.</summary>
    public IDisposable? ResponseMemory { get; set; }

    /// <summary>
    /// The encoded bytes to send in place of the message that the unary handler returns; null to send that message. The gRPC
    /// proxy sets it to relay a member's response.
    /// </summary>
    public IOutgoingBody? EncodedResponse { get; set; }

    /// <summary>The trace span of the call; null if it is not traced.</summary>
    public Activity? Span { get; private set; }

    /// <summary>Whether the request's headers declare gzip. Requests may then be compressed, and so may responses.</summary>
    public bool IsCompressed => _head.IsCompressed;

    public bool IsFromGo => IsGo(MetadataOf("user-agent"));

    public static bool IsGo(string? userAgent) => userAgent?.Contains("grpc-go/", StringComparison.Ordinal) == true;

    public HttpContext Http => _http ??= Stream.CreateContext();

    public override string? MetadataOf(string name) => Stream.Head.Find(name);

    /// <summary>
    /// Starts the metrics and the trace span of the call. Returns an error if the observer refuses the call or its timeout is
    /// zero or less. The caller must then end the call with that error.
    /// </summary>
    public Status Begin()
    {
        Status status = _observer.Started(this);
        Span = _observer.Trace(this);
        if (status.StatusCode != StatusCode.OK)
        {
            return status;
        }

        return _head.Timeout <= TimeSpan.Zero
            ? new Status(StatusCode.DeadlineExceeded, "context deadline exceeded")
            : Status.DefaultSuccess;
    }

    /// <summary>
    /// Sends a small successful response without waiting. Returns false, and sends nothing, if the buffers have no room for it
    /// now or the call uses gzip. The caller then uses <c>RespondAsync</c>, which can wait and compress.
    /// </summary>
    public bool TryRespond(ReadOnlySpan<byte> frame) => !_head.IsCompressed && Stream.TryRespond(frame);

    /// <summary>
    /// Sends a successful response at the client's pace. A large <see cref="ArrayBody"/> is charged to the memory budget until it
    /// is sent, unless the stream is resumable, in which case its handler counts that memory.
    /// </summary>
    public Task RespondAsync(IOutgoingBody frame) => SendAsync(frame, isLast: true, CancellationToken);

    /// <summary>
    /// Sends a message of a stream without waiting. Returns false, and sends nothing, if the stream cannot take it now or the
    /// call uses gzip. The caller then uses <c>SendAsync</c>, which can wait and compress.
    /// </summary>
    public bool TrySend(ReadOnlySpan<byte> frame, bool hasMore) => !_head.IsCompressed && Stream.TrySend(frame, hasMore);

    /// <summary>Sends a message of a stream at the client's pace.</summary>
    public Task SendAsync(IOutgoingBody frame, CancellationToken cancellation) =>
        SendAsync(frame, isLast: false, cancellation.CanBeCanceled ? cancellation : CancellationToken);

    /// <summary>
    /// Reports a message to the observer, and sends it at the client's pace. It is for handlers that encode their messages
    /// themselves, and so bypass the stream writer that normally reports them.
    /// </summary>
    public Task RecordAndSendAsync(IOutgoingBody frame)
    {
        _observer.Sent(this, frame.Size - MessagePrefix.Length);
        return SendAsync(frame, CancellationToken);
    }

    /// <summary>
    /// Reports the end of the call to the observer, and releases its memory. For an error, it also sends the status: as trailers,
    /// or as the whole response if nothing was sent yet. For a success, the caller must have ended the response.
    /// </summary>
    /// <param name="trailers">Further fields for an error.</param>
    public void End(Status status, Metadata? trailers = null)
    {
        (status, Stream.SendsClientAway) = CallEnding.Of(status, Stream.Head.IsEndlessStream, HasWritten);
        if (status.StatusCode != StatusCode.OK)
        {
            KeyValuePair<string, string>[] fields =
            [
                new("grpc-status", ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture)),
                new("grpc-message", PercentEncode(status.Detail)),
                .. (trailers ?? Metadata.Empty).Select(ToField),
            ];
            Stream.End(StatusCodes.Status200OK, Stream.HasBegun ? fields
                : [new("content-type", GrpcCallHeaders.ResponseType(Stream.Head.Find("content-type"))), .. fields]);
        }

        try
        {
            _observer.Ended(this, status);
        }
        finally
        {
            // Logging a large request can fail when the heap is full. Nothing else would ever release the call's memory.
            Span?.Dispose();
            Stream.ReleaseAll();
            ResponseMemory?.Dispose();
            Dispose();
        }
    }

    /// <summary>Ends the call with an error, and with its trailers if it has any.</summary>
    public void End(Exception error) => End(_observer.Translate(error, this),
        error is EtcdException etcd ? EtcdException.TrailersOf(etcd.Advice) : (error as RpcException)?.Trailers);

    /// <summary>
    /// Encodes a message for the grpc-message header: all except printable ASCII is escaped, as well as the percent sign.
    /// </summary>
    public static string PercentEncode(string message)
    {
        if (!message.AsSpan().ContainsAnyExceptInRange(' ', '~') && !message.Contains('%', StringComparison.Ordinal))
        {
            return message;
        }

        var text = new StringBuilder(message.Length);
        foreach (byte one in Encoding.UTF8.GetBytes(message))
        {
            if (one is >= (byte)' ' and <= (byte)'~' and not (byte)'%')
            {
                text.Append((char)one);
            }
            else
            {
                text.Append(CultureInfo.InvariantCulture, $"%{one:X2}");
            }
        }

        return text.ToString();
    }

    protected override string MethodCore => _path;

    protected override string HostCore => Stream.Head.Authority;

    protected override string PeerCore => Stream.RemoteEndPoint?.ToString() ?? "";

    protected override CancellationToken Aborted => Stream.Aborted;

    protected override bool IsAborted => Stream.IsAborted;

    protected override Metadata ResponseTrailersCore => [];

    /// <summary>Contains the HTTP context under the key at which <c>GetHttpContext()</c> looks for it.</summary>
    protected override IDictionary<object, object> UserStateCore =>
        _state ??= new Dictionary<object, object> { ["__HttpContext"] = Http };

    protected override Metadata RequestHeadersCore
    {
        get
        {
            if (_headers is null)
            {
                _headers = [];
                foreach (HeaderField entry in Stream.Head.Fields)
                {
                    // Metadata throws for a name with other characters, which HTTP and etcd allow.
                    if (!entry.Name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.'))
                    {
                        continue;
                    }

                    if (!entry.Name.EndsWith(Metadata.BinaryHeaderSuffix, StringComparison.Ordinal))
                    {
                        _headers.Add(entry.Name, entry.Value);
                    }
                    else if (TryDecode(entry.Value) is { } bytes)
                    {
                        _headers.Add(entry.Name, bytes);
                    }
                }
            }

            return _headers;
        }
    }

    private async Task SendAsync(IOutgoingBody frame, bool isLast, CancellationToken cancellation)
    {
        using Reservation? held = Stream.Hold(frame);
        NoteEncoded();
        using CompressedBody? compressed =
            _head.IsCompressed ? await CompressedBody.TryCreateAsync(frame, this).ConfigureAwait(false) : null;
        frame = compressed ?? frame;
        await (isLast ? Stream.RespondAsync(frame, cancellation) : Stream.SendAsync(frame, cancellation)).ConfigureAwait(false);
    }

    /// <summary>Converts a metadata entry to a header field. gRPC sends binary values as base64 without padding.</summary>
    private static KeyValuePair<string, string> ToField(Metadata.Entry entry) =>
        new(entry.Key, entry.IsBinary ? Convert.ToBase64String(entry.ValueBytes).TrimEnd('=') : entry.Value);

    /// <summary>Decodes base64 with or without padding; null if it is malformed.</summary>
    private static byte[]? TryDecode(string text)
    {
        byte[] bytes = new byte[text.Length];
        string padded = text.PadRight((text.Length + 3) / 4 * 4, '=');
        return Convert.TryFromBase64String(padded, bytes, out int length) ? bytes[..length] : null;
    }
}
