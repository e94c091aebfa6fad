using System.Buffers;
using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Serves the gRPC method Watch as JSON. It converts events one after another, as fast as the client receives them.
/// </summary>
internal sealed class WatchGatewayMethod(
    Method<WatchRequest, WatchResponse> method, WatchService service, CheckedCallRunner rules, MethodCallTelemetry recorder)
    : GatewayMethod<WatchRequest, WatchResponse>(method, recorder)
{
    public override Task CallAsync(HttpContext http, GatewayCallContext call, GatewayLimits limits) => rules.RunStreamAsync(
        () => service.WatchInFrames(new Requests(this, http, call, limits), new Frames(this, http, call), call), call);

    private sealed class Frames(WatchGatewayMethod method, HttpContext http, GatewayCallContext call)
        : IServerStreamWriter<LazyWatchResponse>, IResumableStreamWriter
    {
        private readonly IHttpRequestLifetimeFeature? _request = http.Features.Get<IHttpRequestLifetimeFeature>();

        public WriteOptions? WriteOptions { get; set; }

        public void MakeResumable()
        {
            // Nothing to do: the pieces of a JSON response are so small that they are not counted in the memory budget, so a
            // shortage never interrupts them.
        }

        public void BreakOff() => _request?.Abort();

        public Task WriteAsync(LazyWatchResponse message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(LazyWatchResponse message, CancellationToken cancellationToken)
        {
            method.Recorder.Sent(call, message.Size);
            method.BeginAnswer(http, call);
            if (HttpChunkFraming.IsFramed(http))
            {
                // A chunk begins with its length. Converting the message twice finds that without keeping the text.
                using var counter = new Utf8JsonWriter(Stream.Null, JsonOptions);
                await call.WritePiecesAsync(new WatchJsonWriter(counter, message).WritePiece, cancellationToken);
                HttpChunkFraming.BeginMessage(http, LineStart.Length + counter.BytesCommitted + LineEnd.Length);
            }

            http.Response.BodyWriter.Write(LineStart);
            using (var writer = new Utf8JsonWriter(http.Response.BodyWriter, JsonOptions))
            {
                await call.WritePiecesAsync(new WatchJsonWriter(writer, message).WritePiece, cancellationToken);
            }

            http.Response.BodyWriter.Write(LineEnd);
            HttpChunkFraming.EndMessage(http);
            await call.FlushAsync(http.RequestAborted).WaitAsync(cancellationToken);
        }
    }
}
