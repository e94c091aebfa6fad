using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>
/// What a client receives when the proxy loses its watch stream to a member, and the member refuses to resume the watch.
/// </summary>
public sealed class RefusedResumeTests
{
    private const long WatchId = 7;

    /// <summary>The cancel response must carry the original watch id.</summary>
    [Fact]
    public Task The_proxy_cancels_a_watch_if_the_user_has_lost_read_permission() =>
        WatchAsync("valid", "rpc error: code = PermissionDenied desc = etcdserver: permission denied", async (_, next) =>
            Assert.True(await next is { WatchId: WatchId, Created: false, Canceled: true }));

    /// <summary>Ending the stream makes the client log in again.</summary>
    [Theory]
    [InlineData("old", "Unauthenticated desc = etcdserver: invalid auth token")]
    [InlineData("", "PermissionDenied desc = etcdserver: permission denied")]
    public Task The_proxy_ends_a_watch_stream_if_the_auth_token_is_missing_or_no_longer_valid(string token, string refusal) =>
        WatchAsync(token, $"rpc error: code = {refusal}", async (running, next) =>
        {
            Assert.Same(running, await Task.WhenAny(running, next));
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => running)).StatusCode);
        });

    /// <param name="check">
    /// Receives the task in which the proxy serves the watch stream, and the first response after the Created response.
    /// </param>
    private static async Task WatchAsync(string token, string refusal, Func<Task, Task<WatchResponse>, Task> check)
    {
        await using FakeServer member = await FakeServer.StartAsync(new RefusingMember(refusal));
        await using EtcdClient client = Patient.Client(member.Endpoint);
        using var ending = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        var call = new OneWatchCall();
        using var stream =
            new ClientWatchStream(client, new SharedWatches(new ProxyMetrics()), [], token, new Accounts().Create());
        Task running = stream.RunAsync(call, call, ending.Token);
        Assert.True(await call.Responses.Reader.ReadAsync(ending.Token) is { WatchId: WatchId, Created: true, Canceled: false });

        await check(running, call.Responses.Reader.ReadAsync(ending.Token).AsTask());

        await ending.CancelAsync();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>A client's call that creates one watch and collects the responses.</summary>
    private sealed class OneWatchCall : IAsyncStreamReader<WatchRequest>, IServerStreamWriter<WatchResponse>
    {
        private int _reads;

        public Channel<WatchResponse> Responses { get; } = Channel.CreateUnbounded<WatchResponse>();

        public WatchRequest Current { get; } = new() { CreateRequest = new() { WatchId = WatchId, StartRevision = 1 } };

        public WriteOptions? WriteOptions { get; set; }

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(_reads++ == 0);

        public Task WriteAsync(WatchResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(WatchResponse message, CancellationToken cancellationToken) =>
            Responses.Writer.WriteAsync(message, cancellationToken).AsTask();
    }

    /// <summary>A fake member that confirms the first watch, then ends that stream, and refuses all later watches.</summary>
    private sealed class RefusingMember(string refusal) : Watch.WatchBase
    {
        private int _streams;

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            var response = new WatchResponse { Header = new ResponseHeader { Revision = 1 }, Created = true };
            if (Interlocked.Increment(ref _streams) > 1)
            {
                (response.WatchId, response.Canceled, response.CancelReason) = (-1, true, refusal);
            }

            await responseStream.WriteAsync(response);
        }
    }
}
