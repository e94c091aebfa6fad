using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>
/// Adapts an HTTP/2 stream to ASP.NET's request and response features, and runs the handler. It serves all requests that are not
/// gRPC calls.
/// </summary>
internal sealed class AspNetRequestAdapter : IHttpResponseFeature, IHttpResponseBodyFeature, IHttpResponseTrailersFeature,
    IHttpRequestLifetimeFeature, IHttpResetFeature, IRequestBodyPipeFeature
{
    private readonly Http2Stream _stream;
    private readonly RequestDelegate _handler;
    private readonly RequestBody _body;
    private readonly AspNetResponseBody _output;
    private readonly List<(Func<object, Task> Callback, object State)> _starting = [];
    private readonly List<(Func<object, Task> Callback, object State)> _completed = [];
    private Stream? _outputStream;
    private bool _isComplete;

    public AspNetRequestAdapter(Http2Stream stream, RequestDelegate handler)
    {
        _stream = stream;
        _handler = handler;
        _body = new RequestBody(stream);
        _output = new AspNetResponseBody(stream, StartAsync, isDropped: () => HasNoBody);
    }

    public int StatusCode { get; set; } = StatusCodes.Status200OK;

    public string? ReasonPhrase { get; set; }

    public IHeaderDictionary Headers { get; set; } = new HeaderDictionary();

    public IHeaderDictionary Trailers { get; set; } = new HeaderDictionary();

    public bool HasStarted { get; private set; }

    public CancellationToken RequestAborted
    {
        get => field == default ? field = _stream.Aborted : field;
        set;
    }

    public PipeReader Reader => _body;

    public PipeWriter Writer => _output;

    public Stream Stream => _outputStream ??= _output.AsStream();

    Stream IHttpResponseFeature.Body
    {
        get => Stream;
        set => _outputStream = value;
    }

    /// <summary>Creates a context without the request's body, which is read elsewhere.</summary>
    public static HttpContext ContextOf(Http2Stream stream) =>
        new AspNetRequestAdapter(stream, _ => Task.CompletedTask).MakeContext();

    /// <summary>
    /// Starts the handler on the thread pool, as for HTTP/1.1. A handler with much work must itself move to the fair scheduler.
    /// </summary>
    public void Start()
    {
        _stream.IsStarted = true;
        ThreadPool.UnsafeQueueUserWorkItem(
            static exchange => exchange._stream.Account.Supervisor.Observe("call", exchange.RunAsync()), this,
            preferLocal: false);
    }

    public void ReceiveBody(ReadOnlySpan<byte> piece, bool isLast) => _body.Receive(piece, isLast);

    /// <summary>
    /// Makes further reads of an incomplete request body fail, because the stream was reset or its connection has ended.
    /// </summary>
    public void Abort() => _body.Abort();

    void IHttpRequestLifetimeFeature.Abort() => Reset((int)CallEnding.ResetOf(_stream));

    public void Reset(int errorCode)
    {
        _isComplete = true;
        _stream.Connection.Responses.Reject(_stream, (Http2Error)errorCode);
    }

    public void OnStarting(Func<object, Task> callback, object state) => _starting.Add((callback, state));

    public void OnCompleted(Func<object, Task> callback, object state) => _completed.Add((callback, state));

    public void DisableBuffering()
    {
        // Nothing to do: flushed data is never held back, except by flow control.
    }

    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        if (HasStarted)
        {
            return;
        }

        await CallAsync(_starting).ConfigureAwait(false);
        HasStarted = true;
        _isComplete = HasNoBody;
        _stream.Connection.Responses.SendFields(_stream, StatusCode, Head(), isLast: _isComplete);
    }

    public async Task CompleteAsync()
    {
        if (_isComplete)
        {
            return;
        }

        if (!HasStarted && _output.IsEmpty && Trailers.Count == 0)
        {
            _isComplete = HasStarted = true;
            await CallAsync(_starting).ConfigureAwait(false);
            _stream.Connection.Responses.SendFields(_stream, StatusCode, Head(), isLast: true);
            return;
        }

        await _output.FlushAsync().ConfigureAwait(false);
        if (_isComplete)
        {
            return;
        }

        _isComplete = true;
        if (Trailers.Count > 0)
        {
            _stream.Connection.Responses.SendFields(_stream, null, Flat(Trailers), isLast: true);
        }
        else
        {
            _stream.Connection.Responses.EndBody(_stream);
        }
    }

    public Task SendFileAsync(string path, long offset, long? count, CancellationToken cancellationToken = default) =>
        SendFileFallback.SendFileAsync(Stream, path, offset, count, cancellationToken);

    private async Task RunAsync()
    {
        try
        {
            if (_stream.Head.IsTooLarge)
            {
                StatusCode = StatusCodes.Status431RequestHeaderFieldsTooLarge;
            }
            else if (!_stream.IsAborted)
            {
                await _handler(MakeContext()).ConfigureAwait(false);
            }

            await CompleteAsync().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            HttpFailures.Report(_stream.Account.Supervisor, error);

            // If the client has cancelled the request, the stream is closed already, and no reset is sent.
            Reset((int)Http2Error.Internal);
        }

        _body.Abort();
        _stream.ReleaseAll();
        await CallAsync(_completed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private DefaultHttpContext MakeContext()
    {
        IFeatureCollection connection = _stream.Connection.Features;
        var features = new FeatureCollection();
        features.Set<IHttpRequestFeature>(MakeRequest());
        features.Set<IHttpResponseFeature>(this);
        features.Set<IHttpResponseBodyFeature>(this);
        features.Set<IHttpResponseTrailersFeature>(this);
        features.Set<IHttpRequestLifetimeFeature>(this);
        features.Set<IHttpResetFeature>(this);
        features.Set<IRequestBodyPipeFeature>(this);
        features.Set(_stream.Connection.Accounts);
        features.Set(connection.Get<ITlsConnectionFeature>());
        features.Set(connection.Get<ITlsHandshakeFeature>());
        features.Set<IHttpConnectionFeature>(new HttpConnectionFeature
        {
            ConnectionId = _stream.Connection.Context.ConnectionId,
            RemoteIpAddress = (_stream.Connection.Context.RemoteEndPoint as IPEndPoint)?.Address,
            RemotePort = (_stream.Connection.Context.RemoteEndPoint as IPEndPoint)?.Port ?? 0,
            LocalIpAddress = (_stream.Connection.Context.LocalEndPoint as IPEndPoint)?.Address,
            LocalPort = (_stream.Connection.Context.LocalEndPoint as IPEndPoint)?.Port ?? 0,
        });
        return new DefaultHttpContext(features);
    }

    private HttpRequestFeature MakeRequest()
    {
        RequestHead head = _stream.Head;
        int query = head.Path.IndexOf('?');
        string path = query < 0 ? head.Path : head.Path[..query];

        // ASP.NET throws for a path without a leading slash, such as the "*" of OPTIONS. An empty path matches no route.
        path = path.StartsWith('/') ? path : "";
        var request = new HttpRequestFeature
        {
            Protocol = HttpProtocol.Http2,
            Method = head.Method,
            Scheme = head.Scheme,
            Path = path.Contains('%') ? Uri.UnescapeDataString(path) : path,
            QueryString = query < 0 ? "" : head.Path[query..],
            RawTarget = head.Path,
            Body = _body.AsStream(),
        };
        foreach (HeaderField field in head.Fields)
        {
            if (field.Name == "cookie" && request.Headers.Cookie.Count > 0)
            {
                // HTTP/2 clients may split the cookie header into several fields (RFC 9113 §8.2.3).
                request.Headers.Cookie = $"{request.Headers.Cookie}; {field.Value}";
            }
            else if (field.Name[0] != ':')
            {
                request.Headers.Append(field.Name, field.Value);
            }
        }

        if (head.Authority.Length > 0)
        {
            request.Headers.Host = head.Authority;
        }

        return request;
    }

    private static async Task CallAsync(List<(Func<object, Task> Callback, object State)> callbacks)
    {
        for (int index = callbacks.Count - 1; index >= 0; index--)
        {
            await callbacks[index].Callback(callbacks[index].State).ConfigureAwait(false);
        }
    }

    /// <summary>Whether the response must not have a body; written data is then discarded (RFC 9110 §6.4.1).</summary>
    private bool HasNoBody => _stream.Head.Method == "HEAD"
        || StatusCode is StatusCodes.Status204NoContent or StatusCodes.Status304NotModified;

    /// <summary>The response headers, including the date that RFC 9110 §6.6.1 requires.</summary>
    private IEnumerable<KeyValuePair<string, string>> Head()
    {
        if (Headers.Date.Count == 0)
        {
            Headers.Date = DateTime.UtcNow.ToString("r", System.Globalization.CultureInfo.InvariantCulture);
        }

        return Flat(Headers);
    }

    /// <summary>The fields as pairs, without those that HTTP/2 does not allow (RFC 9113 §8.2.2).</summary>
    private static IEnumerable<KeyValuePair<string, string>> Flat(IHeaderDictionary fields)
    {
        foreach ((string name, StringValues values) in fields)
        {
            if (HeaderField.IsOfConnection(name))
            {
                continue;
            }

            foreach (string? value in values)
            {
                yield return new(name, value ?? "");
            }
        }
    }
}
