using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>When the proxy's idle watches request progress. Each test runs the rounds itself, and plays the member.</summary>
public sealed class ProgressRoundTests : IAsyncLifetime
{
    private const int Turns = ProgressRounds.TurnsPerRound;
    private const int Ranges = Turns + 50;

    private readonly CancellationTokenSource _ending = new();
    private readonly Store _store = new();
    private readonly SharedWatches _shared = new(new ProxyMetrics());
    private readonly List<(ClientWatchStream Stream, Task Running)> _streams = [];
    private FakeServer _server = null!;
    private EtcdClient _client = null!;
    private int _ranges;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(new Watches(_store), new Reads(_store));
        _client = Patient.Client(_server.Endpoint);
        await WatchAsync("ann", Ranges);
        _store.Revision = 100;
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        foreach ((ClientWatchStream stream, Task running) in _streams)
        {
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stream.Dispose();
        }

        await _client.DisposeAsync();
        await _server.DisposeAsync();
        _ending.Dispose();
        await Eventually.HoldsAsync(() => _shared.Rounds.Waiting == 0);
    }

    [Fact]
    public async Task Idle_ranges_take_turns_at_a_fixed_rate()
    {
        await RunRoundAsync(expected: Turns);
        await RunRoundAsync(expected: Turns);

        Assert.Equal(Ranges, _store.Asked.Count);
    }

    [Fact]
    public async Task All_ranges_ask_until_they_would_resume_after_a_compaction_that_has_overtaken_them()
    {
        _store.Compacted = 50;

        // A report counts once the next one has arrived.
        await RunRoundAsync(expected: Ranges);
        await RunRoundAsync(expected: Ranges);
        await Eventually.HoldsAsync(() => _shared.OldestResumeRevision == 101);
        await RunRoundAsync(expected: Turns);

        Assert.Equal([(2, "ann"), (2, "ann"), (100, "ann")], _store.Reads);
    }

    [Theory]
    [InlineData(StatusCode.Unauthenticated, "etcdserver: invalid auth token", 1)]
    [InlineData(StatusCode.PermissionDenied, "etcdserver: permission denied", 1)]
    [InlineData(StatusCode.Internal, "a broken proxy", 2)]
    public async Task All_ranges_ask_if_the_check_for_a_compaction_fails_and_a_refused_token_is_not_used_again(StatusCode code,
        string message, int reads)
    {
        _store.Failure = ("ann", new Status(code, message));

        await RunRoundAsync(expected: Ranges);
        await RunRoundAsync(expected: Ranges);

        Assert.Equal(reads, _store.Reads.Count);
    }

    [Fact]
    public async Task An_older_token_serves_when_the_newest_is_refused()
    {
        _store.Failure = ("bob", new Status(StatusCode.Unauthenticated, "etcdserver: invalid auth token"));
        _store.Revision = 1;
        await WatchAsync("bob", ranges: 2);

        await RunRoundAsync(expected: Ranges + 2);
        await RunRoundAsync(expected: Turns);

        Assert.Equal(["bob", "ann"], _store.Reads.Select(read => read.Token));
    }

    private async Task WatchAsync(string token, int ranges)
    {
        var call = new ScriptedCall();
        var stream = new ClientWatchStream(_client, _shared, new() { { "token", token } }, token, new Accounts(1 << 30).Create());
        _streams.Add((stream, stream.RunAsync(call, call, _ending.Token)));
        for (int range = 0; range < ranges; range++)
        {
            call.Requests.Writer.TryWrite(new() { CreateRequest = new() { Key = ByteString.CopyFromUtf8($"{token}/{range}") } });
        }

        for (int events = 0; events < ranges;)
        {
            events += (await call.Responses.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1))).Events.Count;
        }

        _ranges += ranges;
        await Eventually.HoldsAsync(() => _shared.Rounds.Waiting == _ranges);
    }

    private async Task RunRoundAsync(int expected)
    {
        int total = _store.Asked.Values.Sum() + expected;
        await _shared.Rounds.RunRoundAsync(_ending.Token);
        await Eventually.HoldsAsync(() => _store.Asked.Values.Sum() >= total && _shared.Rounds.Waiting == _ranges);
        Assert.Equal(total, _store.Asked.Values.Sum());
    }

    private sealed class Store
    {
        public long Revision { get; set; } = 1;

        public long Compacted { get; set; }

        public (string Token, Status Status)? Failure { get; set; }

        /// <summary>The progress requests of the shared watches, by key.</summary>
        public ConcurrentDictionary<ByteString, int> Asked { get; } = [];

        public ConcurrentQueue<(long Revision, string? Token)> Reads { get; } = [];

        public ResponseHeader Header => new() { Revision = Revision };
    }

    /// <summary>Sends each shared watch one event, which shows the test that the watch is running.</summary>
    private sealed class Watches(Store store) : Watch.WatchBase
    {
        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            WatchCreateRequest watch = requestStream.Current.CreateRequest;
            await responseStream.WriteAsync(new() { Header = store.Header, WatchId = watch.WatchId, Created = true });
            bool isShared = watch.StartRevision > 0;
            if (isShared)
            {
                var change = new Protocol.KeyValues.Event { Kv = new() { Key = watch.Key, ModRevision = 2 } };
                await responseStream.WriteAsync(new() { Header = store.Header, WatchId = watch.WatchId, Events = { change } });
            }

            while (await requestStream.MoveNext() && isShared)
            {
                store.Asked.AddOrUpdate(watch.Key, 1, (_, count) => count + 1);
                await responseStream.WriteAsync(new() { Header = store.Header, WatchId = -1 });
            }
        }
    }

    private sealed class Reads(Store store) : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            string? token = context.RequestHeaders.GetValue("token");
            store.Reads.Enqueue((request.Revision, token));
            if (store.Failure is { } failure && failure.Token == token)
            {
                throw new RpcException(failure.Status);
            }

            return request.Revision < store.Compacted
                ? throw new RpcException(new Status(StatusCode.OutOfRange, EtcdErrors.Compacted.Message))
                : Task.FromResult(new RangeResponse { Header = store.Header });
        }
    }
}
