using System.Text;
using System.Text.Json.Nodes;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Each message of a JSON stream is one HTTP/1.1 chunk (spec 01 §5).</summary>
public sealed class GatewayChunkTests : IAsyncLifetime
{
    private const int Budget = 4 << 20;

    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(1));
    private TestServer _server = null!;
    private StreamReader _connection = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync(api: new ApiOptions { Accounts = new(Budget) });
        _connection = new StreamReader(_server.Connect(), Encoding.Latin1);
    }

    public ValueTask DisposeAsync()
    {
        _connection.Dispose();
        _timeout.Dispose();
        return _server.DisposeAsync();
    }

    [Fact]
    public async Task A_watch_response_is_one_chunk_even_if_it_exceeds_the_memory_budget()
    {
        await PostAsync("/v3/watch", """{"create_request":{"key":"YQ==","range_end":"Yg==","prev_kv":true}}""");
        Assert.True((bool)(await ReadChunkAsync())!["result"]!["created"]!);
        int[] sizes = [1, 3000, .. Enumerable.Range(Budget / 20, 30)];
        foreach (int size in sizes)
        {
            await _server.Keys.PutAsync(new PutRequest { Key = Calls.Bytes($"a{size:d9}"), Value = Calls.Bytes(new('v', size)) });
            Assert.Equal([size], SizesOf(await ReadChunkAsync(), "kv"));
        }

        await _server.Keys.DeleteRangeAsync(new DeleteRangeRequest { Key = Calls.Bytes("a"), RangeEnd = Calls.Bytes("b") });
        Assert.Equal(sizes, SizesOf(await ReadChunkAsync(), "prev_kv"));
    }

    [Fact]
    public async Task A_stream_ends_with_the_last_chunk_and_leaves_the_connection_usable()
    {
        await PostAsync("/v3/maintenance/snapshot", "{}");
        int messages = 0;
        for (; await ReadChunkAsync() is { } message; messages++)
        {
            Assert.NotNull(message["result"]!["blob"]);
        }

        Assert.InRange(messages, 2, int.MaxValue);
        await PostAsync("/v3/kv/range", """{"key":"YQ=="}""");
        Assert.NotNull((await ReadChunkAsync())!["header"]);
        Assert.Null(await ReadChunkAsync());
    }

    [Fact]
    public async Task An_error_after_a_response_is_a_chunk_of_its_own()
    {
        await PostAsync("/v3/lease/keepalive", """{"ID":"1"}""", laterBytes: Budget + 1);
        Assert.NotNull((await ReadChunkAsync())!["result"]);
        await _connection.BaseStream.WriteAsync(Encoding.ASCII.GetBytes("{" + new string(' ', Budget)), _timeout.Token);
        Assert.Equal(8, (int)(await ReadChunkAsync())!["error"]!["grpc_code"]!);
        Assert.Null(await ReadChunkAsync());
    }

    /// <summary>nginx speaks HTTP/1.0 to its upstreams by default.</summary>
    [Fact]
    public async Task A_stream_over_HTTP_1_0_has_no_chunks()
    {
        await PostAsync("/v3/lease/keepalive", """{"ID":"1"}""", "1.0");
        Assert.Equal("1", (string?)JsonNode.Parse(await _connection.ReadToEndAsync(_timeout.Token))!["result"]!["ID"]);
    }

    private static IEnumerable<int> SizesOf(JsonNode? message, string pair) =>
        message!["result"]!["events"]!.AsArray().Select(each => Convert.FromBase64String((string)each![pair]!["value"]!).Length);

    private async Task PostAsync(string path, string json, string version = "1.1", int laterBytes = 0)
    {
        await _connection.BaseStream.WriteAsync(Encoding.ASCII.GetBytes(
            $"POST {path} HTTP/{version}\r\nHost: x\r\nContent-Length: {json.Length + laterBytes}\r\n\r\n{json}"));
        Assert.Equal("HTTP/1.1 200 OK", await _connection.ReadLineAsync(_timeout.Token));
        while (await _connection.ReadLineAsync(_timeout.Token) is { Length: > 0 })
        {
            // Skips the headers.
        }
    }

    /// <summary>Returns null for the last chunk.</summary>
    private async Task<JsonNode?> ReadChunkAsync()
    {
        char[] chunk = new char[Convert.ToInt32(await _connection.ReadLineAsync(_timeout.Token), 16) + 2];
        await _connection.ReadBlockAsync(chunk, _timeout.Token);
        Assert.Equal("\r\n", new string(chunk[^2..]));
        return chunk.Length == 2 ? null : JsonNode.Parse(new string(chunk));
    }
}
