using System.Net;
using System.Net.WebSockets;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.WebConsole;

namespace Quorate.Etcdctl.Browser;

/// <summary>
/// Turns the JSON gateway calls of the web console's pages into gRPC calls. The members' own gateway may be off, and refuses
/// users who are identified by a certificate.
/// </summary>
internal sealed class GrpcBridge(ClusterConnection client, bool isReadOnly)
{
    private const int MaxRequestBytes = 64 * 1024 * 1024;
    private const int MaxRefusalBytes = 512;

    public async Task CallAsync(HttpListenerContext http, string path, CancellationToken stop)
    {
        Stream output = http.Response.OutputStream;
        try
        {
            var method = JsonTranscodedGrpcMethod.Find(path, isReadOnly);
            byte[] request = method.ToRequest(await ConsoleRoutes.ReadAsync(http.Request.InputStream, MaxRequestBytes, stop));
            if (method.Grpc.Type != MethodType.Unary)
            {
                await ReceiveAsync(method, request, output, stop);
                return;
            }

            // The call has no timeout, because a compaction or a scan of a large database can take any length of time.
            ReadOnlyMemory<byte> json = method.ToJson(await client.CallAsync(request, (calls, options, message) =>
                calls.AsyncUnaryCall(method.Grpc, null, options, message), method.IsRead, timeout: null, stop));
            http.Response.ContentLength64 = json.Length;
            await output.WriteAsync(json, stop);
        }
        catch (Exception error) when (ConsoleErrors.IsForPage(error))
        {
            // One HTTP status serves for all errors, because the pages read the gRPC code in the body. If a stream has already
            // sent its headers, the status stays as it was.
            http.Response.StatusCode = (int)HttpStatusCode.BadRequest;
            await output.WriteAsync(ConsoleErrors.ToLine(error), stop);
        }
    }

    /// <summary>
    /// Connects a page's WebSocket to a bidirectional gRPC stream, and converts between JSON and protobuf, until either ends.
    /// If the member refuses the token, that is discarded, so the stream that the page opens next gets a new one.
    /// </summary>
    public async Task StreamAsync(HttpListenerContext http, string path, CancellationToken stop)
    {
        using WebSocket socket = (await http.AcceptWebSocketAsync(null)).WebSocket;
        string? token = null;
        try
        {
            var method = JsonTranscodedGrpcMethod.Find(path, isReadOnly);
            using AsyncDuplexStreamingCall<byte[], byte[]> call = (await client.OpenAsync((calls, options) =>
                calls.AsyncDuplexStreamingCall(method.Grpc, null, options), stop)).Stream;
            token = client.Token;
            _ = ForwardRequestsAsync(socket, method, call, stop);
            while (await call.ResponseStream.MoveNext(stop))
            {
                // A member refuses the token of a watch in a response, and not with the status of the stream.
                if (method.Grpc.ServiceName == Watch.Descriptor.FullName && call.ResponseStream.Current.Length < MaxRefusalBytes)
                {
                    client.TryReauthenticate(WatchResponse.Parser.ParseFrom(call.ResponseStream.Current).CancelReason, token);
                }

                await socket.SendAsync(method.ToJson(call.ResponseStream.Current), WebSocketMessageType.Text, true, stop);
            }
        }
        catch (Exception error) when (ConsoleErrors.IsForPage(error))
        {
            client.TryReauthenticate((error as RpcException)?.Status.Detail ?? "", token);
            await socket.SendAsync(ConsoleErrors.ToLine(error), WebSocketMessageType.Text, true, stop);
        }

        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, stop);
    }

    private static async Task ForwardRequestsAsync(WebSocket socket, JsonTranscodedGrpcMethod method,
        AsyncDuplexStreamingCall<byte[], byte[]> call, CancellationToken stop)
    {
        using (call)
        {
            while (await ConsoleRoutes.ReadAsync(WebSocketStream.CreateReadableMessageStream(socket), MaxRequestBytes, stop)
                is { Length: > 0 } json)
            {
                await call.SendAsync(method.ToRequest(json), stop);
            }
        }
    }

    private async Task ReceiveAsync(JsonTranscodedGrpcMethod method, byte[] request, Stream output, CancellationToken stop)
    {
        for (bool mayRetry = true; ; mayRetry = false)
        {
            using AsyncServerStreamingCall<byte[]> call = (await client.OpenAsync((calls, options) =>
                calls.AsyncServerStreamingCall(method.Grpc, null, options, request), stop)).Stream;
            try
            {
                for (; await call.ResponseStream.MoveNext(stop); mayRetry = false)
                {
                    await output.WriteAsync(method.ToJson(call.ResponseStream.Current), stop);
                }

                return;
            }
            catch (RpcException error) when (mayRetry && client.TryReauthenticate(error.Status.Detail))
            {
                // The member has refused the credentials as outdated before any response was forwarded. The loop repeats the call
                // once, with renewed credentials.
            }
        }
    }
}
