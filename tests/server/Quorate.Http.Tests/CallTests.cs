using System.Buffers.Binary;
using Google.Protobuf;
using Quorate.Http.Http2;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>
/// gRPC calls with large requests and with slow or cancelling clients. No call may hang or block another one, and memory must
/// stay within its limits.
/// </summary>
public sealed class CallTests : IAsyncDisposable
{
    private const string StatusOk = "grpc-status=0";

    private readonly Calls _calls = new();
    private readonly HpackDecoder _decoder = new();
    private TestConnection _client = null!;

    public CallTests() => Connect(new Http2Limits());

    public async ValueTask DisposeAsync()
    {
        Task closing = _client.DisposeAsync().AsTask();
        await ReleaseUntilAsync(closing);
        await closing;
    }

    [Fact]
    public async Task Concurrent_requests_larger_than_the_flow_control_window_all_succeed()
    {
        const int Size = 1_500_000, Calls = 8;
        byte[] message = Message(new PutRequest { Value = ByteString.CopyFrom(new byte[Size]) });
        await BeginAsync();
        int[] sent = new int[Calls];
        long[] windows = [.. Enumerable.Repeat((long)ReceiveWindows.StreamWindow, Calls)];
        long window = ReceiveWindows.ConnectionWindow;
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
    public async Task The_server_stops_reading_at_the_limit_of_running_calls_and_resumes_when_they_end()
    {
        await BeginAsync();
        uint stream = 1;
        for (; stream < 4000; stream += 2)
        {
            await CallAsync(stream, Wait, new RangeRequest());
            await SendAsync(FrameType.Reset, 0, stream, 0, 0, 0, 8);
        }

        await CallAsync(stream, Put, new PutRequest());
        await UntilAsync(() => _calls.Running >= CallLimit.MaxCalls);
        Assert.Equal(CallLimit.MaxCalls, _calls.Running);

        // As running calls end, the server reads the remaining requests and finally answers the put.
        Task<string> last = TrailersAsync(stream);
        await ReleaseUntilAsync(last);
        Assert.Contains(StatusOk, await last);
        Task none = UntilAsync(() => _calls.Running == 0);
        await ReleaseUntilAsync(none);
        await none;
    }

    [Fact]
    public async Task A_client_that_cancels_thousands_of_calls_gets_GOAWAY_with_ENHANCE_YOUR_CALM()
    {
        await BeginAsync();
        for (uint stream = 1; stream < 10_000; stream += 2)
        {
            await CallAsync(stream, Wait, new RangeRequest());
            await SendAsync(FrameType.Reset, 0, stream, 0, 0, 0, 8);
        }

        Task<(FrameType Type, byte Flags, uint Stream, byte[] Payload)> goAway = NextAsync(FrameType.GoAway);
        await ReleaseUntilAsync(goAway);
        Assert.Equal((uint)Http2Error.EnhanceYourCalm, BinaryPrimitives.ReadUInt32BigEndian((await goAway).Payload.AsSpan(4)));
    }

    [Fact]
    public async Task An_incomplete_request_counts_towards_the_memory_limit_with_its_received_bytes_not_its_announced_length()
    {
        const int Calls = 340, Announced = 2_000_000;
        await BeginAsync();
        for (uint call = 0; call < Calls; call++)
        {
            await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, (2 * call) + 1, Head(Put));
            await SendAsync(FrameType.Data, 0, (2 * call) + 1,
                [0, .. BitConverter.GetBytes(BinaryPrimitives.ReverseEndianness(Announced)), .. new byte[11]]);
        }

        await CallAsync(2 * Calls + 1, Put, new PutRequest());
        Assert.Contains(StatusOk, await TrailersAsync(2 * Calls + 1));
        Assert.Equal(Calls * 16, _client.Server.Held.Total);
    }

    [Fact]
    public async Task The_oldest_stalled_request_is_reset_when_incomplete_requests_exceed_the_memory_limit()
    {
        const int Limit = 100_000, Piece = 16_384;
        await _client.DisposeAsync();
        Connect(new Http2Limits { MaxHeldBytes = Limit });
        await BeginAsync();
        byte[] message = Message(new PutRequest { Value = ByteString.CopyFrom(new byte[Piece * 2]) });
        for (uint stream = 1; stream < 20; stream += 2)
        {
            await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, stream, Head(Put));
            await SendAsync(FrameType.Data, 0, stream, message[..Piece]);
        }

        (FrameType type, _, uint ended, byte[] error) = await NextAsync(FrameType.Reset);
        Assert.Equal((FrameType.Reset, 1u, (uint)Http2Error.EnhanceYourCalm),
            (type, ended, BinaryPrimitives.ReadUInt32BigEndian(error)));
        await SendAsync(FrameType.Data, 0, 19, message[Piece..(2 * Piece)]);
        await SendAsync(FrameType.Data, FrameFlags.EndStream, 19, message[(2 * Piece)..]);
        Assert.Contains(StatusOk, await TrailersAsync(19));
        Assert.InRange(_client.Server.Held.Total, 1, Limit);
    }

    [Fact]
    public async Task An_error_response_includes_the_trailers_of_the_exception()
    {
        await BeginAsync();
        await CallAsync(1, Fail, new PutRequest());
        var fields = await TrailersAsync(1);
        Assert.Contains("why-bin=/wA", fields);
        Assert.Contains("who=m3", fields);
    }

    [Fact]
    public async Task A_response_that_the_client_does_not_read_is_reset_at_the_deadline()
    {
        await BeginAsync(window: 10);
        await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, 1, Head(Get, ("grpc-timeout", "50m")));
        await SendAsync(FrameType.Data, FrameFlags.EndStream, 1, Message(new RangeRequest { Limit = 100_000 }));
        (FrameType type, _, uint stream, byte[] error) = await NextAsync(FrameType.Reset);
        Assert.Equal((FrameType.Reset, 1u, (uint)Http2Error.Cancel), (type, stream, BinaryPrimitives.ReadUInt32BigEndian(error)));
        await UntilAsync(() => _calls.Running == 0);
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

        // The Put response fits into the flow control window of 10 bytes. The blocked Get response of stream 9 completes after a
        // WINDOW_UPDATE.
        await CallAsync((2 * Slow) + 1, Put, new PutRequest());
        Assert.Contains(StatusOk, await TrailersAsync((2 * Slow) + 1));
        await SendAsync(FrameType.WindowUpdate, 0, 9, 0, 0, 4, 0);
        Assert.Contains(StatusOk, await TrailersAsync(9));
    }

    private void Connect(Http2Limits limits) => _client = new TestConnection(_calls.Find, limits);

    private async Task BeginAsync(uint window = 1 << 20)
    {
        byte[] setting = [0, 4, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32BigEndian(setting.AsSpan(2), window);
        await _client.SendAsync([.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(FrameType.Settings, 0, 0, setting)]);
        await SendAsync(FrameType.WindowUpdate, 0, 0, 0x3f, 0, 0, 0);
    }

    private Task SendAsync(FrameType type, FrameFlags flags, uint stream, params byte[] payload) =>
        _client.SendAsync(Frame(type, flags, stream, payload));

    private async Task CallAsync(uint stream, string path, IMessage request)
    {
        await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, stream, Head(path));
        await SendAsync(FrameType.Data, FrameFlags.EndStream, stream, Message(request));
    }

    private async Task<(FrameType Type, byte Flags, uint Stream, byte[] Payload)> NextAsync(FrameType? type = null)
    {
        while (true)
        {
            (FrameType Type, byte Flags, uint Stream, byte[] Payload) frame = await _client.ReceiveAsync()
                ?? throw new InvalidOperationException("the connection has ended");
            if (type is null || frame.Type == type)
            {
                return frame;
            }

            if (frame.Type == FrameType.Headers)
            {
                // Decode skipped headers too, to keep the HPACK table in sync with the server's.
                Fields(frame.Payload);
            }
        }
    }

    /// <summary>Waits for the end of a call and returns its trailers.</summary>
    private async Task<string> TrailersAsync(uint stream)
    {
        while (true)
        {
            (_, byte flags, uint of, byte[] payload) = await NextAsync(FrameType.Headers);
            string fields = Fields(payload);
            if (of == stream && (flags & (byte)FrameFlags.EndStream) != 0)
            {
                return fields;
            }
        }
    }

    private string Fields(byte[] payload)
    {
        List<HeaderField> fields = [];
        _decoder.Decode(payload, fields);
        return string.Join(' ', fields.Select(field => $"{field.Name}={field.Value}"));
    }

    /// <summary>
    /// Keeps completing the test service's Wait calls, including those that start later, until the task is done.
    /// </summary>
    private async Task ReleaseUntilAsync(Task done)
    {
        while (!done.IsCompleted)
        {
            _calls.Release();
            await Task.WhenAny(done, Task.Delay(1));
        }
    }

    private static async Task UntilAsync(Func<bool> condition)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        while (!condition())
        {
            await Task.Delay(1, timeout.Token);
        }
    }
}
