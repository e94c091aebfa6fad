using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress.Routes;

/// <summary>Calls a member through its JSON gateway. A cancellation closes the connection.</summary>
internal sealed class JsonRoute(string name, Host host, string url, string? password) : NetworkRoute($"{name} by JSON", password)
{
    private readonly HttpClient _http = new(Connection.HandlerFor(host)) { Timeout = Timeout.InfiniteTimeSpan };

    public override void Dispose() => _http.Dispose();

    protected override async Task SendAsync(MethodDescriptor method, IMessage request, string? token, Action<IMessage> receive,
        CancellationToken cancellation)
    {
        string path = RpcMethod.All[$"/{method.Service.FullName}/{method.Name}"].Paths[0];
        using var post = new HttpRequestMessage(HttpMethod.Post, url + path) { Content = new StringContent($"{request}") };
        post.Headers.TryAddWithoutValidation("Authorization", token is null ? [] : [token]);
        using HttpResponseMessage response = await _http.SendAsync(post, HttpCompletionOption.ResponseHeadersRead, cancellation);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(cancellation));
        while (await lines.ReadLineAsync(cancellation) is { } line)
        {
            string? json = response.IsSuccessStatusCode ? line : throw new IOException(line);
            json = method.IsServerStreaming ? JsonNode.Parse(line)!["result"]?.ToJsonString() : json;
            receive(JsonParser.Default.Parse(json ?? throw new IOException(line), method.OutputType));
        }
    }
}
