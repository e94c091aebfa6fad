using System.Buffers.Binary;
using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>gRPC calls with large requests and with slow or cancelling clients. No call may hang or block another one.</summary>
public sealed class CallTests : CallTestBase
{
    [Fact]
    public async Task Concurrent_requests_larger_than_the_flow_control_window_all_succeed()
    {
        const int Size = 1_500_000, Calls = 8;
        byte[] message = Message(new PutRequest { Value = ByteString.CopyFrom(new byte[Size]) });
        await BeginAsync();
        int[] sent = new int[Calls];
        long[] windows = [.. Enumerable.Repeat((long)ReceiveWindows.StreamWindow, Calls)];
        long window = ResponseScheduler.DefaultWindow;
        HashSet<uint> ended = [];
        for (uint call = 0; call < Calls; call++)
        {
            await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, (2 * call) + 1, Head(call % 2 == 0 ? Put : Echo));
        }

        while (ended.Count < Calls)
        {
            for (uint call = 0; call < Calls; call++)
            {
                // Send one piece of each request in turn, so that all requests are incomplete at the same time.
                int length = (int)Math.Min(Math.Min(16_384, message.Length - sent[call]), Math.Min(window, windows[call]));
                if (length > 0)
                {
                    bool isLast = sent[call] + length == message.Length;
                    byte[] piece = message.AsSpan(sent[call], length).ToArray();
                    await SendAsync(FrameType.Data, isLast ? FrameFlags.EndStream : 0, (2 * call) + 1, piece);
                    (sent[call], windows[call], window) = (sent[call] + length, windows[call] - length, window - length);
                }
            }

            if (window > 0 && Enumerable.Range(0, Calls).Any(call => windows[call] > 0 && sent[call] < message.Length))
            {
                continue;
            }

            (FrameType type, byte flags, uint stream, byte[] payload) = await NextAsync();
            if (type == FrameType.WindowUpdate)
            {
                uint count = BinaryPrimitives.ReadUInt32BigEndian(payload);
                window += stream == 0 ? count : 0;
                if (stream > 0)
                {
                    windows[(stream - 1) / 2] += count;
                }
            }
            else if (type == FrameType.Headers && Fields(payload) is var fields && (flags & (byte)FrameFlags.EndStream) != 0)
            {
                Assert.Contains(StatusOk, fields);
                ended.Add(stream);
            }
        }
    }

    [Fact]
    public async Task A_client_may_open_hundreds_of_streams_before_it_sends_any_request_body()
    {
        const uint End = 2400;
        await BeginAsync();
        for (uint stream = 1; stream < End; stream += 4)
        {
            await OpenAsync(stream, Echo);
            await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, stream + 2, [0x83, 0x86, 0x04, 7, .. "/length"u8]);
        }

        for (uint stream = 1; stream < End; stream += 2)
        {
            await SendBodyAsync(stream, Message(new PutRequest()));
        }

        for (uint ended = 0; ended < End / 2;)
        {
            (FrameType type, byte flags, _, _) = await NextAsync();
            Assert.NotEqual(FrameType.Reset, type);
            ended += type is FrameType.Headers or FrameType.Data ? flags & (uint)FrameFlags.EndStream : 0;
        }
    }

    [Fact]
    public async Task Every_gRPC_handler_is_cancelled_when_a_client_cancels_thousands_of_pending_calls()
    {
        const uint End = 5000;
        await BeginAsync();
        for (uint stream = 1; stream < End; stream += 2)
        {
            await CallAsync(stream, Hang, new RangeRequest());
        }

        await PutAsync(End + 1);
        for (uint stream = 1; stream < End; stream += 2)
        {
            await CancelAsync(stream);
        }

        await PutAsync(End + 3);
        await Eventually.HoldsAsync(() => Service.Running == 0 && Accounts.Budget.Used == 0);
    }

    [Fact]
    public async Task The_server_skips_the_gRPC_handler_of_a_large_request_that_is_cancelled_while_queued_for_a_thread()
    {
        var scheduler = new FairScheduler(maxThreads: 0, TimeProvider.System);
        Accounts = new Accounts(scheduler, Accounts.Budget);
        await BeginAsync();
        byte[] large = Message(new RangeRequest { Key = ByteString.CopyFrom(new byte[100_000]) });
        await OpenAsync(1, Get);
        await OpenAsync(3, Get, ("grpc-timeout", "1u"));
        await OpenAsync(5, Get);
        for (uint stream = 1; stream <= 5; stream += 2)
        {
            await SendBodyAsync(stream, large);
        }

        await CancelAsync(1);
        await PutAsync(7);
        Assert.Equal(0, Service.Gets);
        while (scheduler.RunTurn())
        {
        }

        Assert.Contains(StatusOk, await TrailersAsync(5));
        Assert.Equal(1, Service.Gets);
    }

    [Fact]
    public async Task Unread_request_bodies_do_not_exhaust_the_flow_control_window_of_the_connection()
    {
        const int Piece = 16_384;
        byte[] message = Message(new PutRequest { Value = ByteString.CopyFrom(new byte[Piece - 8]) });
        Assert.Equal(Piece, message.Length);
        await BeginAsync();
        for (uint stream = 1; stream < 8; stream += 2)
        {
            await OpenAsync(stream, Deaf);
            for (int sent = 0; sent < ReceiveWindows.StreamWindow; sent += Piece)
            {
                await SendBodyAsync(stream, message, isLast: false);
            }
        }

        await PutAsync(9);
    }

    [Fact]
    public async Task The_server_cancels_the_handler_of_a_cancelled_gRPC_call_even_if_the_client_reads_no_responses()
    {
        const uint End = 4000;
        await BeginAsync(unreadLimit: 1000);
        await CallAsync(1, Hang, new RangeRequest());
        for (uint stream = 3; stream < End; stream += 2)
        {
            await CallAsync(stream, Get, new RangeRequest { Limit = 2000 });
        }

        await Eventually.HoldsAsync(() => Service.Gets == (End / 2) - 1);
        for (uint stream = 1; stream < End; stream += 2)
        {
            await CancelAsync(stream);
        }

        await Eventually.HoldsAsync(() => Service.Running == 0);
    }

    [Fact]
    public async Task A_client_that_half_closes_and_reads_nothing_is_disconnected()
    {
        await BeginAsync(unreadLimit: 1000);
        await CallAsync(1, Get, new RangeRequest { Limit = 10_000 });
        await NextAsync(FrameType.Headers);
        await Client.EndSendingAsync();
        await Client.Ended;
        await Eventually.HoldsAsync(() => Accounts.Budget.Used == 0);
    }

    [Fact]
    public async Task An_error_response_includes_the_trailers_of_the_exception_that_the_handler_threw()
    {
        await BeginAsync();
        await CallAsync(1, Fail, new PutRequest());
        var fields = await TrailersAsync(1);
        Assert.Contains("why-bin=/wA", fields);
        Assert.Contains("who=m3", fields);
    }

    [Fact]
    public async Task The_server_resets_a_stream_at_its_deadline_if_the_client_does_not_read_the_response()
    {
        await BeginAsync(window: 10);

        // On a busy machine a call may expire before its response begins. If so, retry with twice the timeout.
        uint stream = 1;
        for (; stream < 20; stream += 2)
        {
            await OpenAsync(stream, Get, ("grpc-timeout", $"{25 << (int)(stream / 2)}m"));
            await SendBodyAsync(stream, Message(new RangeRequest { Limit = 1000 }));
            if (((await NextAsync(FrameType.Headers)).Flags & (byte)FrameFlags.EndStream) == 0)
            {
                break;
            }
        }

        (_, _, uint reset, byte[] error) = await NextAsync(FrameType.Reset);
        Assert.Equal((stream, (uint)Http2Error.Cancel), (reset, BinaryPrimitives.ReadUInt32BigEndian(error)));
        await Eventually.HoldsAsync(() => Service.Running == 0);
    }

    [Fact]
    public async Task Responses_blocked_by_flow_control_do_not_delay_other_calls()
    {
        const uint Slow = 5000;
        await BeginAsync(window: 10);
        for (uint stream = 1; stream < 2 * Slow; stream += 2)
        {
            await CallAsync(stream, Get, new RangeRequest { Limit = 1000 });
        }

        // All Get responses are now blocked by the flow control window of 10 bytes, but a Put response is small enough to pass.
        // Then a WINDOW_UPDATE unblocks one of the Get responses (stream 9).
        await CallAsync((2 * Slow) + 1, Put, new PutRequest());
        Assert.Contains(StatusOk, await TrailersAsync((2 * Slow) + 1));
        await SendAsync(FrameType.WindowUpdate, 0, 9, 0, 0, 4, 0);
        Assert.Contains(StatusOk, await TrailersAsync(9));
    }
}
