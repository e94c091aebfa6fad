using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Tests;

public sealed class WatchTests
{
    [Fact]
    public async Task A_watch_returns_events_in_order_with_their_previous_values()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        long first = await client.PutAsync("dir/a", "1");
        await client.PutAsync("elsewhere", "x");
        await client.PutAsync("dir/a", "2");
        await client.CommitAsync(new EtcdTransaction().Then(Operation.Put("dir/b", "3"), Operation.Delete("dir/a")));
        var options = new WatchOptions { StartRevision = first, WithPrevious = true };
        List<WatchBatch> batches = [];
        List<string> received = [];
        await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("dir/"), options))
        {
            batches.Add(batch);
            received.AddRange(batch.Events.Select(Text));
            if (received.Count == 4)
            {
                break;
            }
        }

        Assert.Equal(["dir/a=1", "dir/a=2 after 1", "dir/b=3", "dir/a gone after 2"], received);
        Assert.Equal(first + 3, batches[^1].Revision);
    }

    [Fact]
    public async Task A_watch_can_be_filtered_to_puts_or_to_deletes()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        long first = await client.PutAsync("k", "1");
        await client.DeleteAsync("k");
        await client.PutAsync("k", "2");
        Assert.Equal("k gone", await FirstAsync(client, new WatchOptions { StartRevision = first, DeletesOnly = true }));
        Assert.Equal("k=2", await FirstAsync(client, new WatchOptions { StartRevision = first + 1, PutsOnly = true }));
    }

    [Fact]
    public async Task Watching_or_reading_a_compacted_revision_throws_EtcdCompactedException()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        await client.PutAsync("k", "1");
        long last = await client.PutAsync("k", "2");
        await client.CompactAsync(last);
        EtcdCompactedException error = await Assert.ThrowsAsync<EtcdCompactedException>(() =>
            FirstAsync(client, new WatchOptions { StartRevision = 1 }));
        Assert.Equal((EtcdErrors.Compacted.Message, last), (error.Detail, error.CompactRevision));
        await Assert.ThrowsAsync<EtcdCompactedException>(() => client.RangeAsync("k", new RangeOptions { Revision = 1 }));
    }

    [Fact]
    public async Task A_watch_ends_when_its_CancellationToken_is_cancelled()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        using var cancellation = new CancellationTokenSource();
        await using IAsyncEnumerator<WatchBatch> watch = client.WatchAsync("k", null, cancellation.Token).GetAsyncEnumerator();
        ValueTask<bool> waiting = watch.MoveNextAsync();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting.AsTask());
    }

    /// <summary>A member reports an expired auth token inside a watch response, not as a gRPC status.</summary>
    [Fact]
    public async Task Watch_and_snapshot_calls_authenticate_again_when_the_auth_token_is_invalid()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        await client.AddUserAsync("root", "secret");
        await client.AddRoleAsync("root");
        await client.GrantRoleAsync("root", "root");
        await client.EnableAuthAsync();
        await using var root = new EtcdClient(client.Options with { User = "root", Password = "secret" });
        await root.PutAsync("k", "v");
        root.Connection.Token = "made.up";
        Assert.Equal("k=v", await FirstAsync(root, new WatchOptions { StartRevision = 1 }));

        // Saving a snapshot must also authenticate again when the auth token is invalid.
        root.Connection.Token = "made.up";
        Assert.True(await root.SaveSnapshotAsync(Stream.Null) > 0);
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(() => FirstAsync(client, new WatchOptions()));
        Assert.Equal((StatusCode.InvalidArgument, "etcdserver: user name is empty"), (refused.Code, refused.Detail));
    }

    /// <summary>
    /// The fake server ends watch streams after the create response, after events, and after a progress notification. Each time,
    /// the client must resume from the first revision that it has not yet received.
    /// </summary>
    [Fact]
    public async Task A_watch_resumes_after_a_lost_stream_without_missing_or_repeating_events()
    {
        var script = new ScriptedWatch(
            [Created(10)],
            [Created(12), Put(11, "a"), Put(12, "b")],
            [Created(14), Progress(14)],
            [Created(15), Put(15, "c")]);
        await using FakeServer server = await FakeServer.StartAsync(script);
        await using EtcdClient client = Patient.Client(server.Endpoint);
        List<string> received = [];
        await foreach (WatchBatch batch in client.WatchAsync("k"))
        {
            received.AddRange(batch.Events.Select(Text));
            if (received.Count == 3)
            {
                break;
            }
        }

        Assert.Equal(["k=a", "k=b", "k=c"], received);
        Assert.Equal([0, 11, 13, 15], script.Starts);
        Assert.True(script.AllAskedForALeader);
    }

    [Fact]
    public async Task Reading_and_watching_notices_a_restore_however_often_the_start_is_interrupted()
    {
        var watches = new DrivenWatches();
        var keys = new RestoredKeys();
        await using FakeServer server = await FakeServer.StartAsync(watches, keys);
        TimeSpan limit = TimeSpan.FromSeconds(60);
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [server.Endpoint],
            CallTimeout = limit,
            ConnectTimeout = limit,
        });
        Task<EtcdWatch> starting = client.ReadAndWatchAsync(KeyRange.Prefix("k"));
        foreach (string restored in (string[])["first", "second", "second"])
        {
            DrivenWatches.Stream lost = await watches.NextAsync();
            keys.Value = restored;
            lost.End.SetResult();

            // With an id that the client has not chosen, the next attempt gets a new stream.
            DrivenWatches.Stream next = await watches.NextAsync();
            await next.ReceiveAsync();
            await next.ConfirmAsync(0, 5);
        }

        Assert.Equal("second", Assert.Single((await starting).Present).ValueText);
    }

    [Fact]
    public async Task A_watch_that_is_denied_permission_fails_without_a_retry()
    {
        var refusal = new WatchResponse
        {
            Created = true,
            Canceled = true,
            CancelReason = "etcdserver: permission denied",
            WatchId = -1
        };
        var script = new ScriptedWatch([refusal]);
        await using FakeServer server = await FakeServer.StartAsync(script);
        await using EtcdClient client = Patient.Client(server.Endpoint);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => FirstAsync(client, new WatchOptions()));
        Assert.Equal("etcdserver: permission denied", error.Detail);
        Assert.Single(script.Starts);
    }

    [Fact]
    [NotUnderWine]
    public async Task A_watch_fails_after_the_call_timeout_when_no_member_is_reachable()
    {
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = ["unix:/nowhere/at/all"],
            CallTimeout = TimeSpan.FromMilliseconds(300),
        });
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => FirstAsync(client, new WatchOptions()));
        Assert.StartsWith("the watch could not be started: ", error.Detail);
        Assert.True(error.IsTransient);
        await Assert.ThrowsAsync<EtcdException>(() => client.StartWatchAsync("k"));
    }

    [Fact]
    public async Task A_watch_retries_connecting_beyond_the_call_timeout_if_WaitsForMember_is_set()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [relay.Endpoint],
            CallTimeout = TimeSpan.FromMilliseconds(1),
            WaitsForMember = true,
        });
        relay.Cut();
        Task<string> first = FirstAsync(client, new WatchOptions { StartRevision = 1 });
        await Eventually.HoldsAsync(() => relay.Connections >= 3);
        relay.Reconnect();
        await using EtcdClient direct = member.Connect();
        await direct.PutAsync("k", "v");
        Assert.Equal("k=v", await first.WaitAsync(TimeSpan.FromSeconds(60)));
    }

    [Fact]
    public async Task A_watch_receives_a_put_that_directly_follows_StartWatch()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        await using EtcdWatch watch = await client.StartWatchAsync("k");
        long put = await client.PutAsync("k", "v");
        Assert.Equal(put - 1, watch.Revision);
        await foreach (WatchBatch batch in watch)
        {
            Assert.Equal("k=v", Text(batch.Events[0]));
            break;
        }

        await Assert.ThrowsAsync<InvalidOperationException>(async () => await watch.GetAsyncEnumerator().MoveNextAsync());
    }

    [Fact]
    public async Task Reading_and_then_watching_a_range_misses_no_concurrent_write()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        const int Keys = 50;
        Task writing = Task.Run(async () =>
        {
            for (int number = 0; number < Keys; number++)
            {
                await client.PutAsync($"dir/{number}", "v");
            }
        });

        // Poll without a delay, so that ReadAndWatchAsync below starts while the writer task is still running.
        while (await client.CountAsync(KeyRange.Prefix("dir/")) == 0)
        {
            await Task.Yield();
        }

        await using EtcdWatch watch = await client.ReadAndWatchAsync(KeyRange.Prefix("dir/"));
        List<string> keys = [.. watch.Present.Select(pair => pair.KeyText)];
        Assert.NotEmpty(keys);
        await using IAsyncEnumerator<WatchBatch> changes = watch.GetAsyncEnumerator();
        while (keys.Count < Keys)
        {
            Assert.True(await changes.MoveNextAsync());
            keys.AddRange(changes.Current.Events.Select(change => change.Pair.KeyText));
        }

        await writing;
        Assert.Equal(Keys, keys.Distinct().Count());
    }

    /// <summary>
    /// The revision from which the watch would resume is compacted while the client is disconnected. The watched key did not
    /// change in that time, so the watch has missed nothing and must continue.
    /// </summary>
    [Fact]
    public async Task A_watch_of_an_unchanged_key_survives_a_compaction_and_a_lost_connection()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using var relay = new Relay(member.Endpoint);
        await using EtcdClient direct = member.Connect();
        await using var relayed = new EtcdClient(direct.Options with { Endpoints = [relay.Endpoint] });
        long first = await direct.PutAsync("k", "1");
        await using IAsyncEnumerator<WatchBatch> watch = relayed.WatchAsync("k", new WatchOptions { StartRevision = first })
            .GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        relay.Cut();
        await direct.PutAsync("other", "1");
        await direct.CompactAsync(await direct.PutAsync("other", "2"));
        ValueTask<bool> next = watch.MoveNextAsync();
        relay.Reconnect();
        await direct.PutAsync("k", "2");
        Assert.True(await next);
        Assert.Equal("k=2", Text(watch.Current.Events[0]));
    }

    /// <summary>
    /// gRPC throws one of the exception types below if the member stops while the client is sending a request. The client must
    /// convert each into an RpcException, which triggers the failover to another member.
    /// </summary>
    [Theory]
    [InlineData(typeof(HttpRequestException))]
    [InlineData(typeof(IOException))]
    [InlineData(typeof(InvalidOperationException))]
    [InlineData(typeof(ObjectDisposedException))]
    public async Task Sending_on_a_closed_gRPC_stream_throws_an_RpcException_with_status_Unavailable(Type type)
    {
        var failure = (Exception)Activator.CreateInstance(type, "gone")!;
        using var call = new AsyncDuplexStreamingCall<WatchRequest, WatchResponse>(new EndedStream(failure), null!, null!, null!,
            null!, () => { });
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => call.SendAsync(new WatchRequest(), default));
        Assert.Equal((StatusCode.Unavailable, failure), (error.StatusCode, error.Status.DebugException));
    }

    private static async Task<string> FirstAsync(EtcdClient client, WatchOptions options)
    {
        await foreach (WatchBatch batch in client.WatchAsync("k", options))
        {
            return Text(batch.Events[0]);
        }

        return "nothing";
    }

    private static string Text(WatchEvent change) =>
        (change.IsDelete ? $"{change.Pair.KeyText} gone" : $"{change.Pair.KeyText}={change.Pair.ValueText}")
        + (change.Previous is { } previous ? $" after {previous.ValueText}" : "");

    private static WatchResponse Created(long revision) =>
        new() { Created = true, Header = new ResponseHeader { Revision = revision } };

    private static WatchResponse Progress(long revision) => new() { Header = new ResponseHeader { Revision = revision } };

    private static WatchResponse Put(long revision, string value) => new()
    {
        Header = new ResponseHeader { Revision = revision },
        Events =
        {
            new Event
            {
                Kv = new KeyValue { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFromUtf8(value),
                    ModRevision = revision },
            },
        },
    };

    private sealed class RestoredKeys : KV.KVBase
    {
        public string Value { get; set; } = "original";

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(new RangeResponse { Header = Created(5).Header, Kvs = { WatchTests.Put(5, Value).Events[0].Kv } });
    }

    private sealed class EndedStream(Exception failure) : IClientStreamWriter<WatchRequest>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(WatchRequest message) => Task.FromException(failure);

        public Task WriteAsync(WatchRequest message, CancellationToken cancellationToken) => Task.FromException(failure);

        public Task CompleteAsync() => Task.CompletedTask;
    }

    /// <summary>
    /// A fake Watch service. It answers the nth stream with the nth array of responses, and then ends that stream.
    /// </summary>
    private sealed class ScriptedWatch(params WatchResponse[][] parts) : Watch.WatchBase
    {
        private readonly ConcurrentQueue<WatchResponse[]> _parts = new(parts);

        public ConcurrentQueue<long> Starts { get; } = [];

        public bool AllAskedForALeader { get; private set; } = true;

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requests, IServerStreamWriter<WatchResponse> responses,
            ServerCallContext context)
        {
            await requests.MoveNext(context.CancellationToken);
            AllAskedForALeader &= context.RequestHeaders.GetValue("hasleader") == "true";
            Starts.Enqueue(requests.Current.CreateRequest.StartRevision);
            foreach (WatchResponse response in _parts.TryDequeue(out WatchResponse[]? part) ? part : [])
            {
                await responses.WriteAsync(response);
            }

            throw new RpcException(new Status(StatusCode.Unavailable, "etcdserver: no leader"));
        }
    }
}
