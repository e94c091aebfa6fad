using System.Buffers.Binary;
using Google.Protobuf;
using Quorate.Http.Http2;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>
/// Calls of gRPC whose clients are large, slow, or gone: none hangs, none holds up another, and memory stays within limits.
/// </summary>
public sealed class CallTests : IAsyncDisposable
{
    private const string GoodEnd = "grpc-status=0";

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
    public async Task Requests_larger_than_a_window_come_beside_each_other()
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
                // A piece of each in turn, so that all are on their way at once.
                int length = (int)Math.Min(Math.Min(16_384, message.Length - sent[call]), Math.Min(window, windows[call]));
                if (length > 0)
                {
                    bool isLast = sent[call] + length == message.Length;
                    await SendAsync(FrameType.Data, isLast ? FrameFlags.EndStream
                        : 0, (2 * call) + 1, message.AsSpan(sent[call], length).ToArray());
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
                Assert.Contains(GoodEnd, fields);
                ended.Add(stream);
            }
        }
    }

    [Fact]
    public async Task No_more_calls_are_read_than_can_be_worked_on()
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

        // All are read as others end, and the last is answered.
        Task<string> last = EndOfAsync(stream);
        await ReleaseUntilAsync(last);
        Assert.Contains(GoodEnd, await last);
        Task none = UntilAsync(() => _calls.Running == 0);
        await ReleaseUntilAsync(none);
        await none;
    }

    [Fact]
    public async Task A_client_that_gives_up_nearly_every_call_is_told_to_calm_down()
    {
        await BeginAsync();
        for (uint stream = 1; stream < 10_000; stream += 2)
        {
            await CallAsync(stream, Wait, new RangeRequest());
            await SendAsync(FrameType.Reset, 0, stream, 0, 0, 0, 8);
        }

        Task<(FrameType Type, byte Flags, uint Stream, byte[] Payload)> told = NextAsync(FrameType.GoAway);
        await ReleaseUntilAsync(told);
        Assert.Equal((uint)Http2Error.EnhanceYourCalm, BinaryPrimitives.ReadUInt32BigEndian((await told).Payload.AsSpan(4)));
    }

    [Fact]
    public async Task A_request_costs_no_more_memory_than_has_come()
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
        Assert.Contains(GoodEnd, await EndOfAsync(2 * Calls + 1));
        Assert.Equal(Calls * 16, _client.Server.Held.Total);
    }

    [Fact]
    public async Task Requests_that_stall_make_room_for_others()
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
        Assert.Contains(GoodEnd, await EndOfAsync(19));
        Assert.InRange(_client.Server.Held.Total, 1, Limit);
    }

    [Fact]
    public async Task An_error_keeps_its_trailers()
    {
        await BeginAsync();
        await CallAsync(1, Fail, new PutRequest());
        var fields = await EndOfAsync(1);
        Assert.Contains("why-bin=/wA", fields);
        Assert.Contains("who=m3", fields);
    }

    [Fact]
    public async Task A_deadline_ends_a_response_that_nobody_reads()
    {
        await BeginAsync(window: 10);
        await SendAsync(FrameType.Headers, FrameFlags.EndHeaders, 1, Head(Get, ("grpc-timeout", "50m")));
        await SendAsync(FrameType.Data, FrameFlags.EndStream, 1, Message(new RangeRequest { Limit = 100_000 }));
        (FrameType type, _, uint stream, byte[] error) = await NextAsync(FrameType.Reset);
        Assert.Equal((FrameType.Reset, 1u, (uint)Http2Error.Cancel), (type, stream, BinaryPrimitives.ReadUInt32BigEndian(error)));
        await UntilAsync(() => _calls.Running == 0);
    }

    [Fact]
    public async Task Responses_that_wait_for_their_clients_hold_up_no_others()
    {
        const uint Slow = 5000;
        await BeginAsync(window: 10);
        for (uint stream = 1; stream < 2 * Slow; stream += 2)
        {
            await CallAsync(stream, Get, new RangeRequest { Limit = 1000 });
        }

        // A response fits into the window, and the slow ones are there in the end.
        await CallAsync((2 * Slow) + 1, Put, new PutRequest());
        Assert.Contains(GoodEnd, await EndOfAsync((2 * Slow) + 1));
        await SendAsync(FrameType.WindowUpdate, 0, 9, 0, 0, 4, 0);
        Assert.Contains(GoodEnd, await EndOfAsync(9));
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
                // The table must be kept.
                Fields(frame.Payload);
            }
        }
    }

    /// <summary>The last fields of a call.</summary>
    private async Task<string> EndOfAsync(uint stream)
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

    /// <summary>Lets calls end that wait, and those that come after them.</summary>
    private async Task ReleaseUntilAsync(Task done)
    {
        while (!done.IsCompleted)
        {
            _calls.Release();
            await Task.WhenAny(done, Task.Delay(1));
        }
    }

    private static async Task UntilAsync(Func<bool> isSo)
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        while (!isSo())
        {
            await Task.Delay(1, patience.Token);
        }
    }
}
