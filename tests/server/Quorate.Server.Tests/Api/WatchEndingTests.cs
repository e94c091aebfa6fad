using Grpc.Core;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Tests.Api;

public sealed class WatchEndingTests
{
    [Fact]
    public async Task A_stream_ends_if_its_requests_can_no_longer_be_handled()
    {
        await using TestServer server = await TestServer.StartAsync();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using GatewayCallContext call = Calls.Context(limit.Token);
        var service = new WatchService(new ServiceContext(server.Member, new ApiOptions()));
        await Assert.ThrowsAsync<InsufficientMemoryException>(() => service.Watch(new FailingRequests(), null!, call));
        Assert.False(limit.IsCancellationRequested);
    }

    [Fact]
    public async Task All_streams_share_the_leader_checks_and_end_after_three_failures_in_a_row()
    {
        var subscribed = new TaskCompletionSource();
        var lostAt = new TaskCompletionSource<int>();
        int checks = 0;
        var loss = new LeaderLossNotifier(async () =>
        {
            await subscribed.Task;
            return ++checks is 3 or > 6;
        }, TimeSpan.Zero, TimeProvider.System, Supervisor.Default);
        using LeaderLossNotifier.Subscription first = loss.Subscribe(), second = loss.Subscribe();
        first.Lost.Register(() => lostAt.SetResult(checks));
        subscribed.SetResult();
        Assert.Equal(6, await lostAt.Task.WaitAsync(TimeSpan.FromMinutes(1)));

        using LeaderLossNotifier.Subscription later = loss.Subscribe();
        Assert.Equal((true, false), (second.Lost.IsCancellationRequested, later.Lost.IsCancellationRequested));
    }

    private sealed class FailingRequests : IAsyncStreamReader<WatchRequest>
    {
        public WatchRequest Current => throw new InsufficientMemoryException();

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(true);
    }
}
