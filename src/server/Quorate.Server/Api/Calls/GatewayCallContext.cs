using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;

namespace Quorate.Server.Api.Calls;

/// <summary>Presents a JSON request to the services as a gRPC call.</summary>
internal sealed class GatewayCallContext : ClientCall
{
    private const string Prefix = "Grpc-Metadata-";

    private readonly HttpContext _http;
    private readonly IMethod _method;
    private readonly CancellationToken _cancellation;
    private long _requestSize;
    private Metadata? _headers;
    private Dictionary<object, object>? _state;

    public GatewayCallContext(HttpContext http, IMethod method, ConnectionCallMemory charges, TimeSpan? timeout,
        CancellationToken cancellation)
        : base(new CallMemory(charges, isShort: method.Type == MethodType.Unary), timeout)
    {
        _http = http;
        (http.Request.BodyReader as RequestBody)?.Stream.Call = this;
        _method = method;
        _cancellation = cancellation;
    }

    /// <summary>
    /// This call's entry in the count of calls that a stopping server waits for. It is null for long-lived calls, such as
    /// watches and locks, which are not in that count.
    /// </summary>
    public ActiveGatewayCalls.Call? Work { get; init; }

    protected override string MethodCore => _method.FullName;

    protected override string HostCore => _http.Request.RawHost().Value ?? "";

    protected override string PeerCore => $"{_http.Connection.RemoteIpAddress}:{_http.Connection.RemotePort}";

    protected override CancellationToken Aborted => _cancellation;

    protected override Metadata ResponseTrailersCore { get; } = [];

    /// <summary>Contains the HTTP context where ASP.NET's <c>GetHttpContext()</c> expects it.</summary>
    protected override IDictionary<object, object> UserStateCore =>
        _state ??= new Dictionary<object, object> { ["__HttpContext"] = _http };

    protected override Metadata RequestHeadersCore
    {
        get
        {
            if (_headers is null)
            {
                _headers = [];
                foreach ((string name, Microsoft.Extensions.Primitives.StringValues values) in _http.Request.Headers)
                {
                    if (name.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase))
                    {
                        _headers.Add(name[Prefix.Length..].ToLowerInvariant(), values.ToString());
                    }
                }

                if (_http.Request.Headers.Authorization is { Count: > 0 } authorization)
                {
                    _headers.Add("authorization", authorization.ToString());
                }
            }

            return _headers;
        }
    }

    /// <summary>
    /// Charges the memory budget for the call's current request of this many bytes, and releases the charge for the previous one.
    /// </summary>
    /// <exception cref="RpcException">Memory is short.</exception>
    public void HoldRequest(long size)
    {
        Memory.Release(_requestSize);
        _requestSize = 0;
        Memory.Charge(size);
        _requestSize = size;
    }

    /// <summary>
    /// Creates an empty reservation in the memory budget for a response. If the budget evicts it to give its memory to another
    /// call, the HTTP request is aborted.
    /// </summary>
    public Reservation ReserveOutput() =>
        Account.Reserve(_http.Features.Get<IHttpRequestLifetimeFeature>() is { } request ? request.Abort : null);

    /// <summary>
    /// Sends what was written of the response, and unless that is little, counts it in the memory budget while it waits for the
    /// client. If memory is short, the request is aborted, because written output cannot be taken back.
    /// </summary>
    public async Task FlushAsync(CancellationToken cancellation)
    {
        PipeWriter output = _http.Response.BodyWriter;

        // A AspNetResponseBody belongs to Quorate's HTTP/2 server, which counts its output in the memory budget by itself. So
        // only Kestrel's output is counted here.
        long size = output is not AspNetResponseBody && output.CanGetUnflushedBytes ? output.UnflushedBytes : 0;
        Task flushing = output.FlushAsync(cancellation).AsTask();
        using Reservation? held = flushing.IsCompleted || size <= GrpcStreamBase.SmallResponse ? null : ReserveOutput();
        if (held?.TryAdd(size) == false)
        {
            _http.Abort();
        }

        await flushing;
        NoteProgress();
    }

    /// <summary>
    /// Writes a response piece by piece, and flushes each piece before it writes the next, so that a slow client holds little
    /// memory. The caller must flush the last piece.
    /// </summary>
    /// <param name="writePiece">Writes the next piece to the response, and returns false if that was the last.</param>
    public async Task WritePiecesAsync(Func<bool> writePiece, CancellationToken cancellation)
    {
        const int PieceCost = 16;
        try
        {
            for (LoopPacer? pace = null; writePiece();)
            {
                await FlushAsync(cancellation);
                Work?.Progress();
                await (pace ??= new LoopPacer(Account)).StepAsync(PieceCost);
                cancellation.ThrowIfCancellationRequested();
            }
        }
        catch
        {
            // Abort the connection, so that the client cannot mistake the truncated response for a complete one.
            _http.Abort();
            throw;
        }
    }

    public override void Dispose()
    {
        Memory.ReleaseAll();
        base.Dispose();
    }

    public override string? MetadataOf(string name) =>
        _http.Request.Headers.TryGetValue(Prefix + name, out Microsoft.Extensions.Primitives.StringValues values)
        || (name == "authorization" && _http.Request.Headers.TryGetValue(name, out values))
        ? values[0]
        : null;
}
