using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Tests the Watch service with many watchers, and with watchers that read too slowly (spec 02 §7.2).</summary>
public sealed class WatchScaleTests : IAsyncLifetime
{
    private TestServer _server = null!;
    private Watch.WatchClient _watches = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync();
        _watches = new Watch.WatchClient(_server.Channel);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    /// <summary>Also checks that the slow watcher does not block another watcher.</summary>
    [Fact]
    public async Task A_slow_watcher_misses_no_event_although_the_server_limits_its_queue_of_unsent_events()
    {
        const int Puts = 3000;
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> slow = await WatchAsync(), quick = await WatchAsync();
        Task<long[]> seen = RevisionsAsync(quick, Puts);
        var value = ByteString.CopyFrom(new byte[8192]);
        for (int put = 0; put < Puts; put++)
        {
            await _server.Keys.PutAsync(new PutRequest { Key = Bytes("a"), Value = value });
        }

        long[] all = [.. Enumerable.Range(2, Puts).Select(revision => (long)revision)];
        Assert.Equal(all, await seen);

        // The slow watcher's queue holds at most 128 responses with new events, and one catch-up batch of 1000 older events.
        Assert.InRange(_server.Member.Watches.PendingEventCount, 1, 1000 + 128);
        Assert.Equal(all, await RevisionsAsync(slow, Puts));
    }

    [Fact]
    public async Task A_slow_watcher_receives_its_unsent_events_after_they_were_compacted()
    {
        const int Puts = 3000;
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> slow = await WatchAsync();
        var value = ByteString.CopyFrom(new byte[8192]);
        for (int put = 0; put < Puts; put++)
        {
            await _server.Keys.PutAsync(new PutRequest { Key = Bytes("a"), Value = value });
        }

        await _server.Keys.CompactAsync(new CompactionRequest { Revision = Puts + 1 });
        Assert.Equal(Enumerable.Range(2, Puts).Select(revision => (long)revision), await RevisionsAsync(slow, Puts));
    }

    [Fact]
    public async Task Each_of_thousands_of_watch_streams_receives_the_event_of_one_put()
    {
        const int Streams = 2000;
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[] streams =
            await Task.WhenAll(Enumerable.Range(0, Streams).Select(_ => WatchAsync()));
        Assert.Equal((Streams, Streams), (_server.Member.Watches.StreamCount, _server.Member.Watches.WatcherCount));
        await _server.Keys.PutAsync(new PutRequest { Key = Bytes("a") });
        long[][] seen = await Task.WhenAll(streams.Select(stream => RevisionsAsync(stream, 1)));
        Assert.All(seen, revisions => Assert.Equal([2], revisions));
        foreach (AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream in streams)
        {
            stream.Dispose();
        }
    }

    [Fact]
    public async Task A_malformed_watch_request_ends_its_stream()
    {
        var method = new Method<byte[], WatchResponse>(MethodType.DuplexStreaming, "etcdserverpb.Watch", "Watch",
            Marshallers.Create(bytes => bytes, bytes => bytes),
            Marshallers.Create(_ => throw new NotSupportedException(), WatchResponse.Parser.ParseFrom));
        using AsyncDuplexStreamingCall<byte[], WatchResponse> stream =
            _server.Channel.CreateCallInvoker().AsyncDuplexStreamingCall(method, null, new CallOptions());
        await stream.RequestStream.WriteAsync([0xff, 0xff]);
        (int code, string text) = await FailureAsync(() => stream.ResponseStream.MoveNext(CancellationToken.None));
        Assert.Equal(13, code);
        Assert.StartsWith("grpc: failed to unmarshal the received message: ", text, StringComparison.Ordinal);
        Assert.Contains("etcd_network_server_stream_failures_total{API=\"watch\",Type=\"receive\"} 1",
            _server.Metrics.ToString());
    }

    private async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> WatchAsync()
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = _watches.Watch();
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("a") } });
        Assert.True(await stream.ResponseStream.MoveNext(CancellationToken.None) && stream.ResponseStream.Current.Created);
        return stream;
    }

    private static async Task<long[]> RevisionsAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream, int count)
    {
        var revisions = new List<long>();
        while (revisions.Count < count && await stream.ResponseStream.MoveNext(CancellationToken.None))
        {
            revisions.AddRange(stream.ResponseStream.Current.Events.Select(one => one.Kv.ModRevision));
        }

        return [.. revisions];
    }
}
