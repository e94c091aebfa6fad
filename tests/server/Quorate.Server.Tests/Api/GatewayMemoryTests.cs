using System.Buffers;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Gateway;

namespace Quorate.Server.Tests.Api;

/// <summary>How the JSON gateway and the KV service use the memory budget.</summary>
public sealed class GatewayMemoryTests : IAsyncLifetime
{
    private const int Limit = 1 << 20;
    private const int BodyLength = 4_000_000;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);

    private readonly FakeTimeProvider _time = new();
    private TestServer _server = null!;

    public async ValueTask InitializeAsync() => _server = await TestServer.StartAsync(
        api: new ApiOptions { Accounts = new(FairScheduler.Shared, new MemoryBudget(Limit, _time)) });

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task The_JSON_gateway_aborts_a_stalled_request_with_status_429_to_free_memory_for_a_smaller_request()
    {
        await using Stream stalled = await StallAsync(750_000, "");
        Assert.True(SpinWait.SpinUntil(() => _server.Context.Accounts.Budget.Used >= 750_000, s_timeout));
        _time.Advance(MemoryBudget.StallTime);
        Task<HttpResponseMessage> sending = _server.Http.PostAsync("/v3/kv/put", new StringContent(Put(200_000)));
        await Eventually.HoldsAsync(() =>
        {
            _time.Advance(_server.Context.Accounts.Budget.Admission.Waiting * MemoryBudget.StallTime);
            return sending.IsCompleted;
        });
        using HttpResponseMessage other = await sending;
        Assert.Equal(HttpStatusCode.OK, other.StatusCode);
        await ExpectAsync(stalled, "429", MemoryBudget.ShortageText);
    }

    [Fact]
    public async Task A_burst_of_JSON_requests_that_exceeds_the_memory_budget_succeeds()
    {
        HttpResponseMessage[] responses = await Task.WhenAll(Enumerable.Range(0, 6)
            .Select(_ => _server.Http.PostAsync("/v3/kv/put", new StringContent(Put(300_000)))));

        Assert.All(responses, response => Assert.Equal(HttpStatusCode.OK, response.StatusCode));
    }

    [Fact]
    public async Task What_the_web_server_reads_ahead_for_a_waiting_request_counts_in_the_budget()
    {
        await using Stream first = await StallAsync(100, ""), second = await StallAsync(100, "");

        await Eventually.HoldsAsync(() => _server.Context.Accounts.Budget is { Admission.Waiting: 1, Used: 65_536 });
    }

    [Fact]
    public async Task A_small_read_is_served_even_when_the_memory_budget_is_exhausted()
    {
        FillBudget();
        using HttpResponseMessage read = await _server.Http.PostAsync("/v3/kv/range", new StringContent("{\"key\":\"aw==\"}"));
        Assert.Equal(HttpStatusCode.OK, read.StatusCode);
    }

    [Fact]
    public async Task The_error_for_a_txn_response_that_exceeds_the_memory_budget_says_that_the_txn_was_applied()
    {
        _server.Member.Keyspace.Changed += (_, _) => FillBudget();
        var empty = new RequestOp { RequestTxn = new TxnRequest() };
        var nested = new RequestOp { RequestTxn = new TxnRequest { Success = { Enumerable.Repeat(empty, 60) } } };
        var put = new RequestOp { RequestPut = new PutRequest { Key = Calls.Bytes("k") } };
        var txn = new TxnRequest { Success = { put, Enumerable.Repeat(nested, 20) } };

        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await _server.Keys.TxnAsync(txn));
        Assert.Equal((StatusCode.Unavailable, MemoryBudget.LostResponseText, 1),
            (error.StatusCode, error.Status.Detail, _server.Member.Keyspace.KeyCount));
    }

    [Fact]
    public async Task A_request_whose_body_stalls_fails_at_its_deadline()
    {
        await using Stream stalled = await StallAsync(100, "Grpc-Timeout: 1m\r\n");
        await ExpectAsync(stalled, "504", "context deadline exceeded");
    }

    [Theory]
    [InlineData(100, "Grpc-Timeout: 200m\r\n", "504")]
    [InlineData(Limit + 100, "", "429")]
    [InlineData(Limit + 100, "Connection: close\r\n", "429")]
    public async Task An_HTTP1_client_can_finish_sending_a_request_that_was_refused(int sent, string headers, string status)
    {
        await using Stream connection = await StallAsync(sent, headers);
        byte[] start = new byte["HTTP/1.1 200".Length];
        await connection.ReadExactlyAsync(start).AsTask().WaitAsync(s_timeout);

        await connection.WriteAsync(new byte[BodyLength - Put(sent)[..^2].Length]).AsTask().WaitAsync(s_timeout);

        Assert.Equal($"HTTP/1.1 {status}", Encoding.UTF8.GetString(start));
    }

    [Theory]
    [InlineData("/v3/kv/put")]
    [InlineData("/v3/lease/keepalive")]
    public async Task A_WebSocket_request_that_exceeds_the_memory_budget_is_refused(string path)
    {
        using var timeout = new CancellationTokenSource(s_timeout);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://localhost{path}"), _server.Http1, timeout.Token);

        // No socket can buffer this much, so the client is still sending when it is refused.
        await socket.SendAsync(Encoding.UTF8.GetBytes(Put(8 * Limit)), WebSocketMessageType.Text, true, timeout.Token);
        byte[] answer = new byte[1000];
        WebSocketReceiveResult received = await socket.ReceiveAsync(answer, timeout.Token);
        Assert.Contains(MemoryBudget.ShortageText, Encoding.UTF8.GetString(answer, 0, received.Count));
    }

    [Theory]
    [InlineData("{}{}", 2)]
    [InlineData(" \n{\"a\":{\"b\":[{}]}} {", 18)]
    [InlineData("{\"}\\\"}\":\"\\\\\"}}", 13)]
    [InlineData("{\"a\":", -1)]
    [InlineData("[{}]", -2)]
    public void JsonObjectScanner_finds_the_end_of_an_object_that_arrives_byte_by_byte(string json, int end)
    {
        var scanner = default(JsonObjectScanner);
        long length = Encoding.UTF8.GetBytes(json)
            .Sum(next => scanner.IsComplete || scanner.IsInvalid ? 0 : scanner.Scan(new ReadOnlySequence<byte>([next])));
        Assert.Equal((end > 0, end == -2), (scanner.IsComplete, scanner.IsInvalid));
        Assert.True(end < 0 || end == length);
    }

    private static string Put(int length) => $"{{\"key\":\"aw==\",\"value\":\"{new string('A', length)}\"}}";

    private void FillBudget()
    {
        while (_server.Context.Accounts.Create().Reserve(evict: null).TryAdd(100))
        {
        }
    }

    private async Task<Stream> StallAsync(int length, string headers)
    {
        Stream connection = _server.Connect();
        await connection.WriteAsync(Encoding.UTF8.GetBytes(
            $"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\n{headers}Content-Length: {BodyLength}\r\n\r\n{Put(length)[..^2]}"));
        return connection;
    }

    private static async Task ExpectAsync(Stream connection, string status, string text)
    {
        using var timeout = new CancellationTokenSource(s_timeout);
        using var reader = new StreamReader(connection);
        Assert.StartsWith($"HTTP/1.1 {status}", await reader.ReadLineAsync(timeout.Token));
        string? line;
        do
        {
            line = await reader.ReadLineAsync(timeout.Token);
        }
        while (line?.StartsWith('{') == false);
        Assert.Contains(text, line);
    }
}
