using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>What clients see when the server ends a call, and which of their slips it lets pass.</summary>
public sealed class CallEndingTests : CallTestBase
{
    [Fact]
    public async Task A_stream_that_ends_within_a_message_is_reset_with_the_code_that_means_Unavailable()
    {
        using var stopping = new CancellationTokenSource();
        await BeginAsync(window: 2, only: Endless((_, responses, _) => responses.WriteAsync(new(), stopping.Token)));
        await OpenAsync(1, Echo);
        await NextAsync(FrameType.Data);

        await stopping.CancelAsync();

        Assert.Equal(Http2Error.RefusedStream, (Http2Error)(await NextAsync(FrameType.Reset)).Payload[3]);
    }

    [Fact]
    public async Task A_stream_whose_deadline_passes_within_a_message_is_reset_with_the_code_that_clients_take_for_that()
    {
        await BeginAsync(window: 2, only: Endless((_, responses, call) => responses.WriteAsync(new(), call.CancellationToken)));

        await OpenAsync(1, Echo, ("grpc-timeout", "50m"));

        Assert.Equal(Http2Error.Cancel, (Http2Error)(await NextAsync(FrameType.Reset)).Payload[3]);
    }

    [Fact]
    public async Task A_stream_without_memory_gets_a_GOAWAY_and_then_Unavailable_while_others_continue()
    {
        var finish = new TaskCompletionSource();
        int calls = 0;
        await BeginAsync(only: Endless((_, _, _) => ++calls == 1 ? finish.Task : throw MemoryBudgetError.Error()));

        await OpenAsync(1, Echo);
        await OpenAsync(3, Echo);

        Assert.Equal([0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0], (await NextAsync(FrameType.GoAway)).Payload);
        Assert.EndsWith($"grpc-status=14 grpc-message={MemoryBudget.ShortageText}", await TrailersAsync(3));
        byte[] ping = (await NextAsync(FrameType.Ping)).Payload;
        await SendAsync(FrameType.Ping, 0, 0, new byte[8]);
        await SendAsync(FrameType.Ping, FrameFlags.Acknowledge, 0, ping);
        Assert.Equal(FrameType.Ping, (await NextAsync()).Type);
        Assert.Equal([0, 0, 0, 3, 0, 0, 0, 0], (await NextAsync(FrameType.GoAway)).Payload);
        finish.SetResult();
        Assert.Contains(StatusOk, await TrailersAsync(1));
    }

    [Fact]
    public async Task A_connection_whose_work_ends_before_the_answer_to_its_ping_still_names_its_last_stream()
    {
        var finish = new TaskCompletionSource();
        int calls = 0;
        await BeginAsync(only: Endless((_, _, _) => ++calls == 1 ? finish.Task : throw MemoryBudgetError.Error()));
        await OpenAsync(1, Echo);
        await OpenAsync(3, Echo);
        await NextAsync(FrameType.Ping);

        finish.SetResult();
        Assert.Contains(StatusOk, await TrailersAsync(1));
        await Eventually.HoldsAsync(() => !Client.Server.HasWork(TimeSpan.Zero));

        Assert.Equal([0, 0, 0, 3, 0, 0, 0, 0], (await NextAsync(FrameType.GoAway)).Payload);
    }

    [Theory]
    [InlineData("content-length", "1")]
    [InlineData("odd!name", "value ")]
    public async Task Metadata_that_etcd_accepts_does_not_fail_a_call(string name, string value)
    {
        await BeginAsync(only: new ProtobufUnaryMethod<PutRequest, PutRequest>(Put, PutRequest.Parser.ParseFrom,
            (_, call) => Task.FromResult(new PutRequest { Lease = call.RequestHeaders.Count }), Service));

        await OpenAsync(1, Put, (name, value));
        await SendBodyAsync(1, Message(new PutRequest()));

        Assert.Contains(StatusOk, await TrailersAsync(1));
    }

    [Theory]
    [InlineData(true, true, KeepAliveTimer.MaxPingsPerSecond, 10_000)]
    [InlineData(true, false, 3, 3)]
    [InlineData(false, true, 3, 3)]
    public void With_TLS_only_a_flood_of_pings_need_be_refused(bool hasTls, bool isAllowed, int least, int most)
    {
        var timer = new KeepAliveTimer(new Http2Limits { AllowsPingsWithTls = isAllowed }, hasTls);

        int accepted = Enumerable.Range(0, 100_000)
            .TakeWhile(_ => Record.Exception(() => timer.CountClientPing(hasOpenStreams: false, hasResponded: false)) is null)
            .Count();

        Assert.InRange(accepted, least, most);
    }

    [Fact]
    public async Task A_call_that_crosses_the_first_GOAWAY_is_served()
    {
        int calls = 0;
        Limits = new Http2Limits { GoAwayTime = Timeout.InfiniteTimeSpan };
        await BeginAsync(only: Endless((_, _, _) => ++calls == 1 ? throw MemoryBudgetError.Error() : Task.CompletedTask));
        await OpenAsync(1, Echo);
        await NextAsync(FrameType.GoAway);

        await OpenAsync(3, Echo);

        Assert.Contains(StatusOk, await TrailersAsync(3));
        Assert.True(Client.Server.HasWork(TimeSpan.Zero));
    }

    [Theory]
    [InlineData("etcdserver: member has diverged: its hash differs", true)]
    [InlineData("etcdserver: the member waits for free disk space", true)]
    [InlineData("etcdserver: no leader", false)]
    public void A_stream_is_sent_away_only_for_a_condition_of_this_member(string text, bool sendsAway)
    {
        var failure = new Status(StatusCode.Unavailable, text);
        Assert.Equal((failure, sendsAway), CallEnding.Of(failure, isStream: true, hasWritten: false));
    }

    private StreamingGrpcMethod<PutRequest, PutRequest> Endless(DuplexStreamingServerMethod<PutRequest, PutRequest> handler)
    {
        Service.AreLongLived = true;
        return new(Echo, PutRequest.Parser.ParseFrom, handler, _ => 0, (_, _) => { }, Service);
    }
}
