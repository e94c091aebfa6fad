using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>
/// A server may refuse an HTTP/2 stream before it processes it (RFC 9113 §8.7). A member does so when a new connection opens
/// more streams than --max-concurrent-streams allows.
/// </summary>
public sealed class RefusedStreamTests
{
    [Fact]
    public async Task A_watch_starts_although_its_first_streams_are_refused()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Watches());
        await using EtcdClient client = Connect(server);
        await using EtcdWatch watch = await client.StartWatchAsync("key");
        Assert.Equal(7, watch.Revision);
    }

    [Fact]
    public async Task A_lease_is_renewed_although_its_first_streams_are_refused()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Leases());
        await using EtcdClient client = Connect(server);
        Assert.Equal(TimeSpan.FromSeconds(7), await client.RenewLeaseAsync(1));
    }

    [Fact]
    public async Task A_put_succeeds_although_its_first_streams_are_refused()
    {
        await using FakeServer server = await FakeServer.StartAsync(new Keys());
        await using EtcdClient client = Connect(server);
        Assert.Equal(7, await client.PutAsync("key", "value"));
    }

    /// <summary>The fake server allows 100 streams on a connection, and answers only when all calls have arrived.</summary>
    [Fact]
    public async Task Calls_beyond_the_limit_of_a_new_connection_get_further_sockets()
    {
        const int Calls = 250;
        await using FakeServer server = await FakeServer.StartAsync(new Barrier(Calls));
        await using EtcdClient client = Connect(server);

        long[] revisions = await Task.WhenAll(Enumerable.Range(0, Calls).Select(_ => client.PutAsync("key", "value")));

        Assert.Equal(Enumerable.Repeat(7L, Calls), revisions);
    }

    private static EtcdClient Connect(FakeServer server) =>
        Patient.Client(server.Endpoint);

    private sealed class Barrier(int calls) : KV.KVBase
    {
        private readonly TaskCompletionSource _complete = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _arrived;

        public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            if (Interlocked.Increment(ref _arrived) == calls)
            {
                _complete.SetResult();
            }

            await _complete.Task.WaitAsync(context.CancellationToken);
            return new PutResponse { Header = new() { Revision = 7 } };
        }
    }

    private sealed class Refusal
    {
        private const int RefusedStream = 0x7;

        /// <summary>More than .NET repeats by itself, and more than the client repeats after other failures.</summary>
        private const int Count = 9;

        private int _calls;

        /// <summary>Resets the stream if it is among the first ones.</summary>
        public void RefuseFirst(ServerCallContext call)
        {
            if (Interlocked.Increment(ref _calls) <= Count)
            {
                call.GetHttpContext().Features.GetRequiredFeature<IHttpResetFeature>().Reset(RefusedStream);
            }
        }
    }

    private sealed class Watches : Watch.WatchBase
    {
        private readonly Refusal _refusal = new();

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            while (await requestStream.MoveNext())
            {
                _refusal.RefuseFirst(context);
                await responseStream.WriteAsync(new WatchResponse { Header = new() { Revision = 7 }, Created = true });
            }
        }
    }

    private sealed class Leases : Lease.LeaseBase
    {
        private readonly Refusal _refusal = new();

        public override async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
            IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
        {
            while (await requestStream.MoveNext())
            {
                _refusal.RefuseFirst(context);
                await responseStream.WriteAsync(new LeaseKeepAliveResponse { ID = requestStream.Current.ID, TTL = 7 });
            }
        }
    }

    private sealed class Keys : KV.KVBase
    {
        private readonly Refusal _refusal = new();

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            _refusal.RefuseFirst(context);
            return Task.FromResult(new PutResponse { Header = new() { Revision = 7 } });
        }
    }
}
