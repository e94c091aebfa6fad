using System.Buffers.Binary;
using System.IO.Compression;
using System.Net.Http.Headers;
using System.Text;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// Tests watchers whose clients have read only part of a large response, over gRPC and the JSON gateway. The server's
/// MemoryBudget runs on a fake clock, so the tests control when the server decides that a client has stopped reading.
/// </summary>
public sealed class SlowWatcherTests : IAsyncLifetime
{
    private const int Limit = 24_000_000;
    private const int ValueSize = 1_000_000;

    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(1));
    private readonly List<IDisposable> _responses = [];
    private Accounts _accounts = null!;
    private TestServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(Limit, _time));
        _server = await TestServer.StartAsync(options => options with { MaxRequestBytes = 5 * ValueSize },
            new ApiOptions { Accounts = _accounts });
    }

    public ValueTask DisposeAsync()
    {
        _responses.ForEach(response => response.Dispose());
        _timeout.Dispose();
        return _server.DisposeAsync();
    }

    [Theory]
    [InlineData("grpc")]
    [InlineData("gzip")]
    [InlineData("json")]
    public async Task The_server_does_not_reset_a_slow_watch_stream_to_free_memory_while_its_client_keeps_reading(string route)
    {
        ByteString value = await PutAsync("a", 4 * ValueSize);
        Stream body = await WatchAsync(route, new WatchCreateRequest { Key = Bytes("a"), StartRevision = 2 });
        byte[] start = new byte[ValueSize];
        await body.ReadExactlyAsync(start.AsMemory(0, 1000), _timeout.Token);
        _time.Advance(MemoryBudget.StallTime);
        await body.ReadExactlyAsync(start.AsMemory(1000), _timeout.Token);

        // Try to reserve most of the memory for events. The server must not reset the watch stream to free memory, because its
        // client is still reading.
        using (Reservation other = _accounts.Create().ReserveQueued(evict: null))
        {
            other.TryAdd(Limit / 3);
        }

        Assert.True(value == (await ReadResponseAsync(route, body, start)).Events.Single().Kv.Value);
    }

    [Fact]
    public async Task A_stalled_watch_stream_is_reset_with_REFUSED_STREAM_so_that_clients_resume_the_watch()
    {
        const int RefusedStream = 7;
        await PutAsync("a", 4 * ValueSize);
        Stream body = await WatchAsync("grpc", new WatchCreateRequest { Key = Bytes("a"), StartRevision = 2 });
        await body.ReadExactlyAsync(new byte[1000], _timeout.Token);
        using Reservation other = _accounts.Create().ReserveQueued(evict: null);
        for (int round = 0; round < 1000 && !other.TryAdd(Limit / 3); round++)
        {
            _time.Advance(MemoryBudget.StallTime);
        }

        Assert.True(SpinWait.SpinUntil(() => _server.Member.Watches.StreamCount == 0, TimeSpan.FromMinutes(1)));
        HttpProtocolException error =
            await Assert.ThrowsAsync<HttpProtocolException>(() => body.CopyToAsync(Stream.Null, _timeout.Token));
        Assert.Equal(RefusedStream, error.ErrorCode);
    }

    /// <summary>Also checks that the slow watcher does not delay another watcher.</summary>
    [Theory]
    [InlineData("grpc")]
    [InlineData("json")]
    public async Task A_slow_watcher_of_a_huge_range_deletion_uses_little_memory(string route)
    {
        const int Keys = Limit / 2 / ValueSize;
        WatchCreateRequest request = await DeleteManyAsync(Keys);
        Stream slow = await WatchAsync(route, request);
        byte[] start = new byte[1000];
        await slow.ReadExactlyAsync(start, _timeout.Token);
        Assert.InRange(_accounts.Budget.Used, 0, ValueSize);

        WatchResponse other = await ReadResponseAsync("grpc", await WatchAsync("grpc", request), []);
        Assert.True(Enumerable.Range(0, Keys).Select(key => ValueOf($"a{key:d2}", ValueSize))
            .SequenceEqual(other.Events.Select(change => change.PrevKv.Value)));
        Assert.True(other.Equals(await ReadResponseAsync(route, slow, start)));
    }

    [Fact]
    public async Task Previous_values_count_towards_the_size_of_watch_response_fragments()
    {
        WatchCreateRequest request = await DeleteManyAsync(12);
        request.Fragment = true;
        Stream body = await WatchAsync("grpc", request);
        foreach ((int, bool) expected in ((int, bool)[])[(5, true), (5, true), (2, false)])
        {
            WatchResponse part = await ReadResponseAsync("grpc", body, []);
            Assert.Equal(expected, (part.Events.Count(change => change.PrevKv.Value.Length == ValueSize), part.Fragment));
        }
    }

    [Fact]
    public async Task A_large_watch_response_has_the_same_content_through_the_JSON_gateway_as_over_gRPC()
    {
        var lease = new Lease.LeaseClient(_server.Channel);
        long id = (await lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 3600 })).ID;
        for (int size = 0; size < 6000; size += 149)
        {
            ByteString key = Bytes(new string('a', 1 + (size % 4 * 1500)));
            await _server.Keys.PutAsync(new PutRequest { Key = key, Value = ValueOf("a", size), Lease = size % 2 * id });
        }

        await lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = id });
        var request = new WatchCreateRequest { Key = Bytes("a"), RangeEnd = Bytes("b"), StartRevision = 2, PrevKv = true };
        WatchResponse expected = await ReadResponseAsync("grpc", await WatchAsync("grpc", request), []);

        Assert.Equal(41 + 2, expected.Events.Count);
        Assert.True(expected.Equals(await ReadResponseAsync("json", await WatchAsync("json", request), [])));
    }

    /// <summary>Returns bytes that gzip cannot shrink.</summary>
    private static ByteString ValueOf(string key, int size)
    {
        byte[] value = new byte[size];
        new Random(key[^1]).NextBytes(value);
        return UnsafeByteOperations.UnsafeWrap(value);
    }

    private async Task<ByteString> PutAsync(string key, int size)
    {
        ByteString value = ValueOf(key, size);
        await _server.Keys.PutAsync(new PutRequest { Key = Bytes(key), Value = value });
        return value;
    }

    /// <summary>
    /// Puts large values, deletes them all in one revision, and returns a watch request that starts at that revision.
    /// </summary>
    private async Task<WatchCreateRequest> DeleteManyAsync(int keys)
    {
        for (int key = 0; key < keys; key++)
        {
            await PutAsync($"a{key:d2}", ValueSize);
        }

        await _server.Keys.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("a"), RangeEnd = Bytes("b") });
        return new WatchCreateRequest { Key = Bytes("a"), RangeEnd = Bytes("b"), StartRevision = keys + 2, PrevKv = true };
    }

    /// <summary>
    /// Opens a watch, reads its "created" response, and returns the rest of the HTTP body. The server sends only as fast as the
    /// test reads.
    /// </summary>
    private async Task<Stream> WatchAsync(string route, WatchCreateRequest create)
    {
        var watch = new WatchRequest { CreateRequest = create };
        bool isJson = route == "json";
        using var request = new HttpRequestMessage(HttpMethod.Post, isJson ? "/v3/watch" : "/etcdserverpb.Watch/Watch")
        {
            Version = new Version(isJson ? "1.1" : "2.0"),
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(isJson
                ? Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(watch))
                : [0, 0, 0, 0, (byte)watch.CalculateSize(), .. watch.ToByteArray()]),
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue(isJson ? "application/json" : "application/grpc");
        if (route == "gzip")
        {
            request.Headers.Add("grpc-encoding", "gzip");
        }

        HttpResponseMessage response = await (isJson ? _server.Http : _server.Http2)
            .SendAsync(request, HttpCompletionOption.ResponseHeadersRead, _timeout.Token);
        _responses.Add(response);
        Stream body = await response.Content.ReadAsStreamAsync(_timeout.Token);
        Assert.True((await ReadResponseAsync(route, body, [], mayReadAhead: false)).Created);
        return body;
    }

    /// <param name="start">The first bytes of the watch response, which the test has already read from the body.</param>
    private async Task<WatchResponse> ReadResponseAsync(string route, Stream body, byte[] start, bool mayReadAhead = true)
    {
        var bytes = new MemoryStream();
        bytes.Write(start);
        if (route == "json")
        {
            byte[] piece = new byte[mayReadAhead ? 65_536 : 1];
            for (int count = 0; count == 0 || piece[count - 1] != '\n';)
            {
                count = await body.ReadAtLeastAsync(piece, 1, cancellationToken: _timeout.Token);
                bytes.Write(piece, 0, count);
            }

            return WatchResponse.Parser.ParseJson(Encoding.UTF8.GetString(bytes.ToArray())["{\"result\":".Length..^2]);
        }

        const int Prefix = 5;
        await ReadUpToAsync(Prefix);
        await ReadUpToAsync(Prefix + BinaryPrimitives.ReadInt32BigEndian(bytes.GetBuffer().AsSpan(1)));
        bytes.Position = Prefix;
        Assert.Equal(route == "gzip", bytes.GetBuffer()[0] == 1);
        return WatchResponse.Parser.ParseFrom(route == "gzip" ? new GZipStream(bytes, CompressionMode.Decompress) : bytes);

        async Task ReadUpToAsync(int length)
        {
            byte[] rest = new byte[Math.Max(0, length - bytes.Length)];
            await body.ReadExactlyAsync(rest, _timeout.Token);
            bytes.Write(rest);
        }
    }
}
