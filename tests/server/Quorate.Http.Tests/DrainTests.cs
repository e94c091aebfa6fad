using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>Tests which clients a stopping server waits for.</summary>
public sealed class DrainTests : CallTestBase
{
    private static readonly TimeSpan s_patience = TimeSpan.FromHours(1);

    [Fact]
    public async Task A_large_response_counts_until_the_client_acknowledges_a_ping_behind_it()
    {
        await BeginAsync();
        byte[] early = await GetAndAwaitPingAsync(1);
        byte[] late = await GetAndAwaitPingAsync(3);

        await SendAsync(FrameType.Ping, FrameFlags.Acknowledge, 0, early);
        await PutAsync(5);
        Assert.True(Client.Server.HasWork(s_patience));

        await SendAsync(FrameType.Ping, FrameFlags.Acknowledge, 0, late);
        await PutAsync(7);
        Assert.False(Client.Server.HasWork(s_patience));
    }

    [Fact]
    public async Task A_client_that_ignores_the_ping_counts_only_for_a_time()
    {
        await BeginAsync();
        await GetAndAwaitPingAsync(1);
        Assert.False(Client.Server.HasWork(TimeSpan.Zero));
    }

    [Theory]
    [InlineData(1, 10_000, false)]
    [InlineData(50, 5_000, true)]
    public async Task The_total_size_of_the_responses_decides_whether_they_count(int calls, int size, bool counts)
    {
        await BeginAsync();
        for (uint stream = 1; stream < 2 * calls; stream += 2)
        {
            await CallAsync(stream, Get, new RangeRequest { Limit = size });
            Assert.Contains(StatusOk, await TrailersAsync(stream));
        }

        Assert.Equal(counts, Client.Server.HasWork(s_patience));
    }

    [Fact]
    public async Task A_response_that_waits_for_its_window_counts_only_for_a_time()
    {
        await BeginAsync(window: 100);
        await CallAsync(1, Get, new RangeRequest { Limit = 1000 });
        await NextAsync(FrameType.Data);
        Assert.Equal((true, false), (Client.Server.HasWork(s_patience), Client.Server.HasWork(TimeSpan.Zero)));
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public async Task A_stream_whose_client_has_read_all_messages_so_far_counts_unless_it_is_endless(bool isEndless, bool counts)
    {
        var nextTurn = new TaskCompletionSource();
        Service.AreLongLived = isEndless;
        await BeginAsync(only: new StreamingGrpcMethod<PutRequest, PutRequest>(Echo, PutRequest.Parser.ParseFrom,
            async (_, responses, _) =>
            {
                await responses.WriteAsync(new());
                await nextTurn.Task;
            }, _ => 0, (_, _) => { }, Service));
        await CallAsync(1, Echo, new PutRequest());
        await NextAsync(FrameType.Data);

        Assert.Equal(counts, Client.Server.HasWork(s_patience));

        nextTurn.SetResult();
        Assert.Contains(StatusOk, await TrailersAsync(1));
        Assert.False(Client.Server.HasWork(s_patience));
    }

    private async Task<byte[]> GetAndAwaitPingAsync(uint stream)
    {
        await CallAsync(stream, Get, new RangeRequest { Limit = 100_000 });
        Assert.Contains(StatusOk, await TrailersAsync(stream));
        Assert.True(Client.Server.HasWork(s_patience));
        return (await NextAsync(FrameType.Ping)).Payload;
    }
}
