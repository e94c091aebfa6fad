using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Api;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;
using Quorate.Tests.Pooling;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Tests;

/// <summary>
/// Tests when the gRPC proxy cancels a watcher to free memory. The watcher's client has read only part of a large response.
/// </summary>
[AuditsArrayPool]
public sealed class SlowWatcherTests
{
    private const int Limit = 32_000_000;
    private const int ValueSize = 1_000_000;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_watcher_is_cancelled_to_free_memory_only_if_its_client_has_stopped_reading(bool isReading)
    {
        var time = new FakeTimeProvider();
        var accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(Limit, time));
        await using FakeServer member = await FakeServer.StartAsync(new OneEventMember());
        await using EtcdClient client = Patient.Client(member.Endpoint);
        using var ending = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var call = new SlowCall(accounts.Create(), ending.Token);
        var shared = new SharedWatches(new ProxyMetrics());
        Task running = new WatchProxy(new Upstream(client, accounts), shared,
            new RequireLeaderEnforcer(client, accounts.Supervisor))
            .Watch(call, call, call);
        await call.EventBegun.Task.WaitAsync(ending.Token);

        time.Advance(MemoryBudget.StallTime);
        if (isReading)
        {
            call.NoteProgress();
        }

        // Try to reserve so much memory that the proxy would have to cancel the watcher to provide it. The proxy may do that only
        // if the watcher's client has stopped reading.
        Assert.Equal(!isReading, accounts.Create().ReserveQueued(evict: null).TryAdd(accounts.Budget.QueueLimit / 5 * 4));
        await ending.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(() => running);
    }

    /// <summary>A fake client call that creates one watch. Writing the first event to this call never completes.</summary>
    private sealed class SlowCall(Account account, CancellationToken aborted)
        : ClientCall(new CallMemory(account), timeout: null), IAsyncStreamReader<WatchRequest>, IServerStreamWriter<WatchResponse>
    {
        private int _reads;

        public TaskCompletionSource EventBegun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public WatchRequest Current { get; } = new() { CreateRequest = new() { StartRevision = 2 } };

        protected override CancellationToken Aborted => aborted;

        protected override string MethodCore => "";

        protected override string HostCore => "";

        protected override string PeerCore => "";

        protected override Metadata RequestHeadersCore => [];

        protected override Metadata ResponseTrailersCore => [];

        public override string? MetadataOf(string name) => null;

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(_reads++ == 0);

        public Task WriteAsync(WatchResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(WatchResponse message, CancellationToken cancellationToken) =>
            message.Events.Count > 0 && EventBegun.TrySetResult()
                ? Task.Delay(Timeout.Infinite, cancellationToken)
                : Task.CompletedTask;
    }

    private sealed class OneEventMember : Watch.WatchBase
    {
        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            var header = new ResponseHeader { Revision = 2 };
            await responseStream.WriteAsync(new WatchResponse { Header = header, Created = true });
            if (requestStream.Current.CreateRequest.StartRevision == 2)
            {
                var pair = new KeyValue { ModRevision = 2, Value = ByteString.CopyFrom(new byte[ValueSize]) };
                await responseStream.WriteAsync(new WatchResponse { Header = header, Events = { new Event { Kv = pair } } });
            }

            await Task.Delay(Timeout.Infinite, context.CancellationToken);
        }
    }
}
