using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>
/// A simple token expires at each member that has no stream with it, and a new member may never have known it. A client cannot
/// change the token of its open stream, so the proxy must find a member that still knows it.
/// </summary>
public sealed class PartlyKnownTokenTests
{
    private const string Refusal = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    private const int Watches = 12;

    /// <summary>With sticky balancing, the client has no connection yet to the other members.</summary>
    [Theory]
    [InlineData(Balancing.RoundRobin)]
    [InlineData(Balancing.Sticky)]
    public async Task Watches_work_while_one_member_knows_the_token(Balancing balancing)
    {
        List<WatchResponse> responses = await WatchAsync([new(false), new(true), new(false)], 2 * Watches, balancing);

        Assert.Equal(Watches, responses.Count(response => response is { Created: true, Canceled: false }));
        Assert.Equal(Watches, responses.Where(response => response.Events.Count == 1).DistinctBy(each => each.WatchId).Count());
    }

    [Fact]
    public async Task A_watch_is_refused_when_each_member_has_refused_it_once()
    {
        Member[] members = [new(false), new(false), new(false)];

        List<WatchResponse> responses = await WatchAsync(members, Watches, Balancing.Sticky);

        Assert.All(responses, response => Assert.True(response is { Created: true, Canceled: true, CancelReason: Refusal }));
        Assert.All(members, member => Assert.Equal(Watches, member.Refusals));
    }

    /// <summary>Creates all watches at once on one stream, and returns the first responses.</summary>
    private static async Task<List<WatchResponse>> WatchAsync(Member[] members, int count, Balancing balancing)
    {
        await using FakeServer first = await FakeServer.StartAsync(members[0]);
        await using FakeServer second = await FakeServer.StartAsync(members[1]);
        await using FakeServer third = await FakeServer.StartAsync(members[2]);
        await using var client = new EtcdClient(
            Patient.Options with { Endpoints = [first.Endpoint, second.Endpoint, third.Endpoint], Balancing = balancing });
        using var ending = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var call = new Call();
        using var stream =
            new ClientWatchStream(client, new SharedWatches(new ProxyMetrics()), [], "old", new Accounts().Create());
        Task running = stream.RunAsync(call, call, ending.Token);
        Task<List<WatchResponse>> reading = call.Responses.Reader.ReadAllAsync(ending.Token).Take(count).ToListAsync().AsTask();
        await await Task.WhenAny(running, reading);

        await ending.CancelAsync();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return await reading;
    }

    private sealed class Call : IAsyncStreamReader<WatchRequest>, IServerStreamWriter<WatchResponse>
    {
        private int _reads;

        public Channel<WatchResponse> Responses { get; } = Channel.CreateUnbounded<WatchResponse>();

        public WatchRequest Current => new() { CreateRequest = new() { Key = ByteString.CopyFromUtf8($"key-{_reads}") } };

        public WriteOptions? WriteOptions { get; set; }

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(_reads++ < Watches);

        public Task WriteAsync(WatchResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(WatchResponse message, CancellationToken cancellationToken) =>
            Responses.Writer.WriteAsync(message, cancellationToken).AsTask();
    }

    /// <summary>If it knows the token, it confirms each watch, and sends an event to those that start at revision 2.</summary>
    private sealed class Member(bool knowsToken) : Watch.WatchBase
    {
        private int _refusals;

        public int Refusals => _refusals;

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            var response = new WatchResponse { Header = new ResponseHeader { Revision = 1 }, Created = true };
            if (!knowsToken)
            {
                Interlocked.Increment(ref _refusals);
                (response.WatchId, response.Canceled, response.CancelReason) = (-1, true, Refusal);
            }

            await responseStream.WriteAsync(response);
            if (knowsToken && requestStream.Current.CreateRequest.StartRevision == 2)
            {
                var change = new Event { Kv = new KeyValue { ModRevision = 2 } };
                await responseStream.WriteAsync(new WatchResponse { Header = new() { Revision = 2 }, Events = { change } });
            }

            await Task.Delay(Timeout.Infinite, context.CancellationToken);
        }
    }
}
