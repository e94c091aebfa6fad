using System.Buffers.Binary;
using System.IO.Compression;
using System.Net;
using System.Net.WebSockets;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Clients;
using Form = Quorate.EndToEnd.Tests.Clients.UnreadCalls.Form;

namespace Quorate.EndToEnd.Tests.Pressure;

/// <summary>One client that calls a server in one form, without retries. Any error fails the test.</summary>
internal sealed class Route(string url, Form form) : IDisposable
{
    private static readonly JsonParser s_json = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    private readonly HttpMessageInvoker _http = new(new SocketsHttpHandler
    {
        UseProxy = false,
        SslOptions = { RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null },
    });

    public bool IsGrpc => form is Form.Grpc or Form.Gzip;

    public Form Form => form;

    /// <summary>Sends one request, and returns its responses.</summary>
    /// <param name="method">Such as "KV/Put".</param>
    /// <param name="pause">Runs when the response has begun, before the client reads it.</param>
    public async IAsyncEnumerable<T> CallAsync<T>(string method, IMessage request, Func<Task>? pause = null,
        [EnumeratorCancellation] CancellationToken cancellation = default)
        where T : IMessage, new()
    {
        string path = method == "Watch/Watch" ? "/v3/watch" : $"/v3/{method.ToLowerInvariant()}";
        byte[] body = UnreadCalls.Encode(request, form);
        using var socket = new ClientWebSocket();
        using HttpResponseMessage? response = form == Form.WebSocket ? null
            : await SendAsync(IsGrpc ? $"/etcdserverpb.{method}" : path, body, cancellation);
        if (response is null)
        {
            await socket.ConnectAsync(new Uri($"ws{url["http".Length..]}{path}?method=POST"), _http, cancellation);
            await socket.SendAsync(body, WebSocketMessageType.Text, endOfMessage: true, cancellation);
        }

        await (pause?.Invoke() ?? Task.CompletedTask).WaitAsync(cancellation);
        Stream content = response is null ? Stream.Null : await response.Content.ReadAsStreamAsync(cancellation);
        using var lines = new StreamReader(content);
        while (true)
        {
            yield return IsGrpc ? await ReadFrameAsync<T>(content, response!, cancellation) : Parse<T>(await ReadLineAsync());
        }

        ValueTask<string?> ReadLineAsync() =>
            (response is null ? new StreamReader(WebSocketStream.CreateReadableMessageStream(socket)) : lines)
            .ReadLineAsync(cancellation);
    }

    public void Dispose() => _http.Dispose();

    public override string ToString() => $"{form} to {url}";

    private Task<HttpResponseMessage> SendAsync(string path, byte[] body, CancellationToken cancellation) =>
        _http.SendAsync(new HttpRequestMessage(HttpMethod.Post, url + path)
        {
            Version = form == Form.JsonOnHttp1 ? HttpVersion.Version11 : HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Headers = { { "te", "trailers" }, { "grpc-encoding", form == Form.Gzip ? "gzip" : "identity" } },
            Content = new ByteArrayContent(body)
            {
                Headers = { ContentType = new(IsGrpc ? "application/grpc" : "application/json") },
            },
        }, cancellation);

    private T Parse<T>(string? line)
        where T : IMessage, new()
    {
        const string Result = "{\"result\":";
        if (line?.Contains("\"header\"", StringComparison.Ordinal) != true)
        {
            Assert.Fail($"{this}: {line}");
        }

        return s_json.Parse<T>(line.StartsWith(Result, StringComparison.Ordinal) ? line[Result.Length..^1] : line);
    }

    private async Task<T> ReadFrameAsync<T>(Stream content, HttpResponseMessage response, CancellationToken cancellation)
        where T : IMessage, new()
    {
        byte[] prefix = new byte[5];
        if (await content.ReadAtLeastAsync(prefix, prefix.Length, throwOnEndOfStream: false, cancellation) == 0)
        {
            Assert.Fail($"{this}: {response.Headers}{response.TrailingHeaders}");
        }

        byte[] bytes = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
        await content.ReadExactlyAsync(bytes, cancellation);
        Stream sent = new MemoryStream(bytes);
        await using Stream plain = prefix[0] == 0 ? sent : new GZipStream(sent, CompressionMode.Decompress);
        var message = new T();
        message.MergeFrom(plain);
        return message;
    }
}
