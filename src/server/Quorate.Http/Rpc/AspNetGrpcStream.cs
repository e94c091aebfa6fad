using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Fairness;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>A gRPC call in an ASP.NET context, such as those that the console's backend makes to its own member.</summary>
internal sealed class AspNetGrpcStream : GrpcStreamBase
{
    private const int PieceSize = 16 * 1024;

    private readonly HttpContext _http;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly IHttpRequestLifetimeFeature? _lifetime;
    private bool _hasBegun;

    /// <summary>
    /// Copies the values that may be needed after the call has ended, because ASP.NET then reuses the context for another
    /// request.
    /// </summary>
    private AspNetGrpcStream(HttpContext http, RequestHead head, ConnectionCallMemory charges)
        : base(head, charges)
    {
        _http = http;
        _lifetime = http.Features.Get<IHttpRequestLifetimeFeature>();
        Aborted = http.RequestAborted;
        RemoteEndPoint = http.Connection.RemoteIpAddress is { } address
            ? new IPEndPoint(address, http.Connection.RemotePort)
            : null;
        Tls = http.Features.Get<ITlsConnectionFeature>();
    }

    public override bool HasBegun => _hasBegun;

    public override CancellationToken Aborted { get; }

    public override EndPoint? RemoteEndPoint { get; }

    public override ITlsConnectionFeature? Tls { get; }

    /// <summary>Handles a call with the method that <paramref name="find"/> returns for its headers.</summary>
    public static async Task RunAsync(HttpContext http, ConnectionCallMemory charges, Func<RequestHead, GrpcMethod> find)
    {
        var head = new RequestHead(
        [
            new(":method", http.Request.Method),
            new(":scheme", http.Request.Scheme),
            new(":path", http.Request.Path.Value ?? "/"),
            new(":authority", http.Request.RawHost().Value ?? ""),
            .. http.Request.Headers.SelectMany(
                field => field.Value.Select(value => new HeaderField(field.Key.ToLowerInvariant(), value ?? ""))),
        ]);
        var stream = new AspNetGrpcStream(http, head, charges);
        GrpcMethod method = find(head);
        if (method.IsStream)
        {
            method.Start(stream, default);
        }

        Task receiving = stream.ReceiveAsync(method);
        await stream._ended.Task.ConfigureAwait(false);

        // End the pending read of the body, because the call has ended and needs no more requests.
        http.Request.BodyReader.CancelPendingRead();
        await receiving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stream.DropPart();
        stream.ReturnTicket();
        await http.Response.BodyWriter.FlushAsync(http.RequestAborted).ConfigureAwait(false);
    }

    public override HttpContext CreateContext() => _http;

    public override bool TryRespond(ReadOnlySpan<byte> message)
    {
        Begin();
        _http.Response.BodyWriter.Write(message);
        End();
        return true;
    }

    public override async Task RespondAsync(IOutgoingBody message, CancellationToken cancellation)
    {
        await SendAsync(message, cancellation).ConfigureAwait(false);
        End();
    }

    public override bool TrySend(ReadOnlySpan<byte> message, bool hasMore) => false;

    public override async Task SendAsync(IOutgoingBody message, CancellationToken cancellation)
    {
        Begin();
        PipeWriter output = _http.Response.BodyWriter;
        for (long left = message.Size; left > 0;)
        {
            int length = (int)Math.Min(left, PieceSize);
            message.Fill(output.GetSpan(length)[..length]);
            NotePieceCopied();
            output.Advance(length);
            left -= length;
            if ((await output.FlushAsync(cancellation).ConfigureAwait(false)).IsCompleted)
            {
                throw new OperationCanceledException("the call has ended");
            }
        }
    }

    public override void End() => End(StatusCodes.Status200OK, [new("grpc-status", "0"), new("grpc-message", "")]);

    public override void End(int status, IEnumerable<KeyValuePair<string, string>> fields)
    {
        if (_ended.Task.IsCompleted || Aborted.IsCancellationRequested)
        {
            _ended.TrySetResult();
            return;
        }

        IHeaderDictionary? place = _http.Response.Headers;
        if (_hasBegun)
        {
            place = _http.Features.Get<IHttpResponseTrailersFeature>()?.Trailers;
        }
        else
        {
            _http.Response.StatusCode = status;
        }

        foreach ((string name, string value) in fields)
        {
            if (place is not null)
            {
                place[name] = value;
            }
        }

        _ended.TrySetResult();
    }

    public override void BreakOff()
    {
        if (!_ended.Task.IsCompleted)
        {
            _lifetime?.Abort();
        }
    }

    public override void Refill(int count)
    {
        // Nothing to do: ASP.NET manages the flow-control window.
    }

    public override Task WaitUntilSentAsync() => Task.CompletedTask;

    private void Begin()
    {
        if (_hasBegun)
        {
            return;
        }

        _hasBegun = true;
        foreach ((string name, string value) in ResponseHead ?? [new("content-type", GrpcCallHeaders.ContentType)])
        {
            _http.Response.Headers[name] = value;
        }
    }

    private async Task ReceiveAsync(GrpcMethod method)
    {
        PipeReader body = _http.Request.BodyReader;
        try
        {
            while (!_ended.Task.IsCompleted)
            {
                ReadResult read = await body.ReadAsync(_http.RequestAborted).ConfigureAwait(false);
                if (read.IsCanceled)
                {
                    return;
                }

                foreach (ReadOnlyMemory<byte> piece in read.Buffer)
                {
                    Receive(method, piece.Span, isLast: false);
                }

                body.AdvanceTo(read.Buffer.End);
                if (read.IsCompleted)
                {
                    Receive(method, default, isLast: true);
                    return;
                }

                await (Admission ?? Task.CompletedTask).WaitAsync(_http.RequestAborted).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            // A unary method starts only once its request is complete, so it may never start, and would then not end the call. A
            // streaming method is already running, and ends the call itself.
            if (!method.IsStream)
            {
                _ended.TrySetResult();
            }
        }
    }
}
