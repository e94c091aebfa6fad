using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>The memory that a watch stream uses is limited, whatever its client requests.</summary>
public sealed class WatchMemoryLimiterTests
{
    [Theory]
    [InlineData(true, 5, 1, true)]
    [InlineData(false, 5, 1, false)]
    [InlineData(true, 0, 1, false)]
    [InlineData(true, 5, 10, false)]
    public void Only_an_unbroken_series_of_Go_watches_with_revisions_is_a_resumption(bool isGo, int from, int pause, bool holds)
    {
        var time = new FakeTimeProvider();
        var resumption = new WatchResumption(isGo, time);
        foreach ((int seconds, int revision) in new[] { (1, 5), (pause, from), (1, 5) })
        {
            time.Advance(TimeSpan.FromSeconds(seconds));
            resumption.NoteRequest(revision);
        }

        Assert.Equal(holds, resumption.IsUnderWay);
    }

    [Theory]
    [InlineData("refusal")]
    [InlineData("create and cancel")]
    [InlineData("progress")]
    public async Task The_server_reads_the_requests_of_a_watch_stream_only_as_fast_as_the_client_reads_the_responses(string kind)
    {
        const int Requests = 2000;
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("a"), WatchId = 1 } };
        var cancel = new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 1 } };
        var progress = new WatchRequest { ProgressRequest = new WatchProgressRequest() };
        await using TestServer server = await TestServer.StartAsync();
        using var client = new EagerClient(Requests, number => kind switch
        {
            "create and cancel" when number % 2 == 1 => cancel,
            "progress" when number > 0 => progress,
            _ => create,
        });
        using GatewayCallContext call = Context(client.Done);
        var service = new WatchService(new ServiceContext(server.Member, new ApiOptions()));
        await Assert.ThrowsAsync<EtcdException>(() => service.Watch(client, client, call));
        Assert.InRange(client.MostUnanswered, 1, WatchStream.MaxAnswers + 1);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Many_watchers_on_separate_connections_receive_a_large_value_despite_a_small_server_memory_limit(
        bool isPast, bool withPrevious)
    {
        await using TestServer server = await TestServer.StartAsync(api: new ApiOptions { Accounts = new(8_000_000) });
        var value = ByteString.CopyFrom([.. Enumerable.Range(0, 1_000_000).Select(index => (byte)(index % 251))]);
        var put = new PutRequest { Key = Bytes("a"), Value = value };
        var create = new WatchCreateRequest { Key = put.Key, StartRevision = 3, PrevKv = withPrevious };
        GrpcChannel[] channels = [.. Enumerable.Range(0, 30).Select(_ => server.OpenChannel())];
        for (int count = isPast ? 2 : 1; count > 0; count--)
        {
            await server.Keys.PutAsync(put);
        }

        var received = new List<Task>();
        foreach (GrpcChannel channel in channels)
        {
            AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = new Watch.WatchClient(channel).Watch();
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
            Assert.True(await call.ResponseStream.MoveNext(default));
            received.Add(ReceiveAsync(call.ResponseStream));
        }

        if (!isPast)
        {
            await server.Keys.PutAsync(put);
        }

        await Task.WhenAll(received).WaitAsync(TimeSpan.FromMinutes(1));
        Array.ForEach(channels, channel => channel.Dispose());

        async Task ReceiveAsync(IAsyncStreamReader<WatchResponse> stream)
        {
            Assert.True(await stream.MoveNext(default));
            Assert.Equal(value, stream.Current.Events.Single().Kv.Value);
            Assert.Equal(withPrevious ? value : null, stream.Current.Events.Single().PrevKv?.Value);
        }
    }

    [Fact]
    public async Task Many_watchers_on_the_JSON_gateway_receive_a_large_value_despite_a_small_server_memory_limit()
    {
        await using TestServer server = await TestServer.StartAsync(api: new ApiOptions { Accounts = new(8_000_000) });
        byte[] value = new byte[300_000];
        await server.Keys.PutAsync(new PutRequest { Key = Bytes("a"), Value = ByteString.CopyFrom(value) });
        await Task.WhenAll(Enumerable.Range(0, 30).Select(async _ =>
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/watch")
            {
                Content = new StringContent("""{"create_request":{"key":"YQ==","start_revision":2}}"""),
            };
            using HttpResponseMessage response = await server.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            using var lines = new StreamReader(await response.Content.ReadAsStreamAsync());
            await lines.ReadLineAsync();
            Assert.Contains(Convert.ToBase64String(value), await lines.ReadLineAsync(), StringComparison.Ordinal);
        })).WaitAsync(TimeSpan.FromMinutes(1));
    }

    /// <summary>
    /// A client that sends requests as fast as the server reads them, and cancels the call once every request is answered.
    /// </summary>
    private sealed class EagerClient(int requests, Func<int, WatchRequest> request)
        : IAsyncStreamReader<WatchRequest>, IServerStreamWriter<WatchResponse>, IDisposable
    {
        private readonly CancellationTokenSource _done = new();
        private int _taken;
        private int _answered;

        public CancellationToken Done => _done.Token;

        public int MostUnanswered { get; private set; }

        public WatchRequest Current => request(_taken - 1);

        public WriteOptions? WriteOptions { get; set; }

        public Task<bool> MoveNext(CancellationToken cancellationToken) =>
            Task.FromResult(_taken < requests && Interlocked.Increment(ref _taken) > 0);

        public Task WriteAsync(WatchResponse message) => WriteAsync(message, default);

        public async Task WriteAsync(WatchResponse message, CancellationToken cancellationToken)
        {
            await Task.Yield();
            MostUnanswered = Math.Max(MostUnanswered, Volatile.Read(ref _taken) - _answered);
            if (++_answered == requests)
            {
                await _done.CancelAsync();
            }
        }

        public void Dispose() => _done.Dispose();
    }
}
