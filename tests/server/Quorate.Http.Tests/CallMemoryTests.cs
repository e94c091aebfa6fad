using System.Buffers.Binary;
using System.IO.Compression;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Protocol;
using Quorate.Tests.Pooling;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>
/// Requests and responses are charged to the memory budget, and a caller that uses too much memory does not affect others.
/// </summary>
[AuditsArrayPool]
public sealed class CallMemoryTests : CallTestBase
{
    private const int Limit = 2 << 20;

    private static readonly (string, string) s_gzip = ("grpc-encoding", "gzip");

    private readonly FakeTimeProvider _time = new();

    public CallMemoryTests() => Accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(Limit, _time));

    private MemoryBudget Budget => Accounts.Budget;

    [Fact]
    public async Task An_incomplete_request_is_charged_for_its_received_bytes_and_not_its_announced_length()
    {
        await BeginAsync();
        for (uint stream = 1; stream < 20; stream += 2)
        {
            await OpenAsync(stream, Put);
            await SendBodyAsync(stream, PutOf(2_000_000)[..30_000], isLast: false);
        }

        await PutAsync(21);
        Assert.InRange(Budget.Used, 10 * 30_000, 10 * 40_000);
        await Client.DisposeAsync();
        Assert.Equal(0, Budget.Used);
    }

    [Fact]
    public async Task A_request_without_room_gets_its_window_when_another_call_ends_and_small_calls_pass_meanwhile()
    {
        byte[] large = PutOf(500_000);
        await BeginAsync();
        await BeginUploadsAsync(large, count: 3);
        await CancelAsync(3);
        await PutAsync(7);
        Assert.Equal(1, Budget.Admission.Waiting);

        await SendBodyAsync(1, large[100..]);
        await WindowAsync(5);
        await SendBodyAsync(5, large[100..]);

        Assert.Contains(StatusOk, await TrailersAsync(5));
        await Eventually.HoldsAsync(() => Budget.Used + Budget.Admission.Pool.Used == 0);
    }

    [Fact]
    public async Task A_stalled_upload_loses_its_admission_but_not_its_request()
    {
        byte[] large = PutOf(500_000);
        await BeginAsync();
        await BeginUploadsAsync(large, count: 2);
        await PutAsync(5);

        _time.Advance(MemoryBudget.StallTime);

        await WindowAsync(3);
        await SendBodyAsync(1, large[100..]);
        Assert.Contains(StatusOk, await TrailersAsync(1));
    }

    /// <summary>The settings are those of HAProxy 2.6, of a gRPC client that takes no streams, and of another order.</summary>
    [Theory]
    [InlineData("000200000000000800000001000300000064", 16 << 20, 1 << 30)]
    [InlineData("000200000000000300000000", 1024, 256 << 10)]
    [InlineData("000300000064000200000000", 1024, 256 << 10)]
    public async Task Only_HAProxy_keeps_wide_windows_while_its_calls_wait(string settings, int ofStreams, int ofConnection)
    {
        await BeginAsync(settings: Convert.FromHexString(settings));
        await BeginUploadsAsync(PutOf(500_000), count: 6);
        await CallAsync(13, Put, new PutRequest());

        (int stream, int connection) = (0, ResponseScheduler.DefaultWindow);
        while (await NextAsync() is { Type: not FrameType.Headers } frame)
        {
            if (frame is { Type: FrameType.Settings, Payload: [0, 4, .. var value] })
            {
                stream = BinaryPrimitives.ReadInt32BigEndian(value);
            }
            else if (frame is { Type: FrameType.WindowUpdate, Stream: 0 })
            {
                connection += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
            }
        }

        Assert.Equal((ofStreams, ofConnection, 5), (stream, connection, Budget.Admission.Waiting));
    }

    [Fact]
    public async Task HAProxy_can_send_a_whole_request_while_it_waits_for_admission()
    {
        Accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(5 << 20, _time));
        await BeginAsync(settings: Convert.FromHexString("000200000000000300000064"));
        await BeginUploadsAsync(PutOf(1_200_000), count: 2);
        await SendBodyAsync(3, PutOf(1_200_000)[100..]);
        await CancelAsync(1);

        Assert.Contains(StatusOk, await TrailersAsync(3));
    }

    [Fact]
    public async Task The_window_of_a_connection_grows_while_its_client_uses_it_up()
    {
        await BeginAsync();
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(600_000), isLast: false);

        int[] updates = [await WindowAsync(0), await WindowAsync(0), await WindowAsync(0), await WindowAsync(0)];

        Assert.Equal([128 << 10, 384 << 10, 768 << 10], updates[1..]);
    }

    [Fact]
    public async Task The_initial_window_is_narrow_while_many_calls_wait_and_open_streams_get_back_what_was_read()
    {
        await BeginAsync();
        await OpenAsync(1, Echo);
        await SendBodyAsync(1, PutOf(5000), isLast: false);
        await NextAsync(FrameType.Data);

        await BeginUploadsAsync(PutOf(500_000), count: 6, first: 3);

        Assert.Equal([0, 4, 0, 0, 4, 0], (await NextAsync(FrameType.Settings)).Payload);
        Assert.Equal(PutOf(5000).Length, await WindowAsync(1));
        for (uint stream = 3; stream < 15; stream += 2)
        {
            await CancelAsync(stream);
        }

        Assert.Equal([0, 4, 0, 2, 0, 0], (await NextAsync(FrameType.Settings)).Payload);
    }

    [Fact]
    public async Task A_burst_of_small_messages_that_inflate_beyond_the_budget_succeeds()
    {
        const int Count = 100;
        await BeginAsync();
        for (uint stream = 1; stream < 2 * Count; stream += 2)
        {
            await OpenAsync(stream, Put, s_gzip);
            await SendBodyAsync(stream, Compress(PutOf(200_000)));
        }

        for (int ended = 0; ended < Count;)
        {
            if (Fields((await NextAsync(FrameType.Headers)).Payload) is var fields && fields.Contains("grpc-status"))
            {
                Assert.Contains(StatusOk, fields);
                ended++;
            }
        }
    }

    [Fact]
    public async Task The_deadline_ends_a_call_that_waits_for_admission()
    {
        await BeginAsync();
        await BeginUploadsAsync(PutOf(500_000), count: 1);
        await OpenAsync(3, Put, s_gzip, ("grpc-timeout", "20m"));
        await SendBodyAsync(3, Compress(PutOf(500_000)));

        Assert.Contains("grpc-status=4", await TrailersAsync(3));
        await Eventually.HoldsAsync(() => Budget.Admission.Waiting == 0);
    }

    [Fact]
    public async Task The_server_does_not_execute_a_request_whose_earlier_frames_it_dropped_for_lack_of_memory()
    {
        Accounts = new Accounts(20_000);
        var method = new SlowToRefuse();
        await BeginAsync(only: method);
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(100_000)[..32_768], isLast: false);
        await SendBodyAsync(1, PutOf(10));
        await CallAsync(3, Put, new PutRequest());
        await TrailersAsync(3);
        Assert.Equal((1, 1), (method.Refusals, method.Starts));
    }

    /// <summary>A cancelled call holds its memory until its handler ends.</summary>
    [Fact]
    public async Task Cancelled_calls_cannot_exhaust_the_memory_budget()
    {
        const uint End = 4000;
        await BeginAsync();
        for (uint stream = 1; stream < End; stream += 2)
        {
            await CallAsync(stream, Wait, new RangeRequest());
            await CancelAsync(stream);
        }

        await CallAsync(End + 1, Put, new PutRequest());
        Assert.Contains(Refused, await TrailersAsync(End + 1));
        Assert.InRange(Budget.Used, Limit / 2, Limit);
        await BeginAsync();
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(150_000));
        Assert.Contains(StatusOk, await TrailersAsync(1));
        Service.Release();
        await Eventually.HoldsAsync(() => Budget.Used == 0);
    }

    [Fact]
    public async Task Callers_that_fill_the_budget_with_idle_streams_keep_them_and_leave_room_for_the_calls_of_others()
    {
        List<Task> ended = [];
        for (int caller = 0; caller < 2; caller++)
        {
            await BeginAsync();
            ended.Add(Client.Ended);
            for (uint stream = 1; stream < 400; stream += 2)
            {
                await OpenAsync(stream, Deaf);
            }

            Assert.Contains(Refused, await TrailersAsync(399));
        }

        _time.Advance(MemoryBudget.StallTime);
        await BeginAsync();
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(100_000));
        Assert.Contains(StatusOk, await TrailersAsync(1));
        Assert.DoesNotContain(ended, connection => connection.IsCompleted);
    }

    [Fact]
    public async Task Requests_queued_on_a_stream_are_charged_to_the_memory_budget_until_the_stream_ends()
    {
        await BeginAsync();
        await OpenAsync(1, Deaf);
        await SendBodyAsync(1, new byte[5000 * GrpcStreamBase.PrefixLength], isLast: false);
        await PutAsync(3);
        Assert.InRange(Budget.Used, 5000 * 50, Limit);
        await CancelAsync(1);
        await Eventually.HoldsAsync(() => Budget.Used == 0);
    }

    [Fact]
    public async Task A_call_is_refused_if_unsent_responses_leave_no_room_for_its_response_in_the_memory_budget()
    {
        await BeginAsync(window: 10);
        await CallAsync(1, Get, new RangeRequest { Limit = 1_500_000 });
        await NextAsync(FrameType.Data);
        await CallAsync(3, Get, new RangeRequest { Limit = 1_500_000 });
        Assert.Contains(Refused, await TrailersAsync(3));

        // Once the unsent response has stalled, it makes room for another caller.
        _time.Advance(MemoryBudget.StallTime);
        await BeginAsync();
        await CallAsync(1, Get, new RangeRequest { Limit = 900_000 });
        Assert.Contains(StatusOk, await TrailersAsync(1));
        await Eventually.HoldsAsync(() => Budget.Used == 0 && Service.Running == 0);
    }

    [Theory]
    [InlineData(0, 0, true)]
    [InlineData(1, 0, true)]
    [InlineData(3000, 1, true)]
    [InlineData(200_000, 1, true)]
    [InlineData(500_000, 0, true)]
    [InlineData(500_000, 1, false)]
    [InlineData(1_500_000, 0, false)]
    public async Task A_response_is_sent_uncompressed_if_compressing_it_would_take_too_much_memory(
        int size, int seed, bool isCompressed)
    {
        await BeginAsync(window: 1 << 24);
        await OpenAsync(1, Get, s_gzip);
        await SendBodyAsync(1, Compress(Message(new RangeRequest { Limit = size, Revision = seed })));
        var body = new MemoryStream();
        for (var frame = await NextAsync(FrameType.Data); frame.Type == FrameType.Data; frame = await NextAsync())
        {
            body.Write(frame.Payload);
        }

        byte[] bytes = body.ToArray(), expected = new byte[size];
        if (seed != 0)
        {
            new Random(seed).NextBytes(expected);
        }

        Assert.Equal(isCompressed, bytes[0] == 1);
        Assert.Equal(bytes.Length - 5, BinaryPrimitives.ReadInt32BigEndian(bytes.AsSpan(1)));
        Stream message = new MemoryStream(bytes[5..]);
        await using Stream plain = isCompressed ? new GZipStream(message, CompressionMode.Decompress) : message;
        Assert.True(PutRequest.Parser.ParseFrom(plain).Value.Span.SequenceEqual(expected));
        await Eventually.HoldsAsync(() => Budget.Used == 0);
    }

    [Theory]
    [InlineData(Put, 500_000, StatusOk)]
    [InlineData(Echo, 500_000, StatusOk)]
    [InlineData(Put, 2_000_000, MemoryBudget.ShortageText)]
    [InlineData(Echo, 2_000_000, MemoryBudget.ShortageText)]
    public async Task A_compressed_request_counts_against_the_memory_budget_with_its_decompressed_size(
        string path, int size, string outcome)
    {
        await BeginAsync();
        await OpenAsync(1, path, s_gzip);
        await SendBodyAsync(1, Compress(PutOf(size)));
        Assert.Contains(outcome, await TrailersAsync(1));
        await Eventually.HoldsAsync(() => Budget.Used == 0);
    }

    [Fact]
    public async Task A_client_that_floods_SETTINGS_frames_without_reading_the_acknowledgements_is_disconnected()
    {
        await BeginAsync(unreadLimit: 1000);
        byte[] settings = Frame(FrameType.Settings, 0, 0);
        await Client.SendAsync([.. Enumerable.Repeat(settings, Limit / 4).SelectMany(frame => frame)]);
        await Client.Ended;
        Assert.Equal((0, true), (Budget.Used, Budget.Shortages > 0));
    }

    [Theory]
    [InlineData(400 << 10, 15 << 10)]
    [InlineData(256 << 20, 63 << 10)]
    public async Task A_connection_buffers_less_of_a_response_if_its_share_of_the_budget_is_small(int budget, int buffered)
    {
        Accounts = new Accounts(budget);
        await BeginAsync();
        await CallAsync(1, Get, new RangeRequest { Limit = 100_000 });

        // The first frame that is not full marks the end of the buffer.
        int received = 0;
        do
        {
            received += (await NextAsync(FrameType.Data)).Payload.Length;
        }
        while (received % Http2Frame.MaxPayload == 0);

        Assert.InRange(received, buffered - 500, buffered);
    }

    [Fact]
    public async Task A_connection_with_200_KB_of_unsent_responses_stays_open_when_the_memory_budget_is_exhausted()
    {
        Assert.True(Accounts.Create().Reserve(evict: null).TryAdd(Limit / 5 * 4));
        Assert.True(Accounts.Create().Reserve(evict: null).TryAdd(Limit / 25 * 4));
        await BeginAsync(unreadLimit: 1000);
        for (uint stream = 1; stream < 200; stream += 2)
        {
            await CallAsync(stream, Get, new RangeRequest { Limit = 2000 });
        }

        await Eventually.HoldsAsync(() => Budget.Shortages > 0);
        Assert.Contains(StatusOk, await TrailersAsync(199));
    }

    [Fact]
    public async Task A_client_can_still_make_a_unary_call_after_its_streaming_calls_are_refused_for_lack_of_memory()
    {
        await BeginAsync();
        for (uint stream = 1; stream < 400; stream += 2)
        {
            await OpenAsync(stream, Deaf);
        }

        Assert.Contains(Refused, await TrailersAsync(399));
        await OpenAsync(401, Put);
        await SendBodyAsync(401, PutOf(50_000));
        Assert.Contains(StatusOk, await TrailersAsync(401));
    }

    [Fact]
    public async Task The_server_reports_that_a_write_was_applied_if_it_drops_the_writes_response_for_lack_of_memory()
    {
        const string Applied = $"grpc-status=14 grpc-message={MemoryBudget.LostResponseText}";
        await BeginAsync(window: 0);
        await CallAsync(1, Write, new RangeRequest { Limit = 1_500_000 });
        Fields((await NextAsync(FrameType.Headers)).Payload);
        await CallAsync(3, Write, new RangeRequest { Limit = 1_500_000 });
        Assert.Contains(Applied, await TrailersAsync(3));

        _time.Advance(MemoryBudget.StallTime);
        Assert.True(Accounts.Create().Reserve(evict: null).TryAdd(1_000_000));
        Assert.Contains(Applied, await TrailersAsync(1));
    }

    [Fact]
    public async Task The_server_resets_the_stream_instead_of_sending_a_partial_frame_if_writing_a_response_body_fails()
    {
        await BeginAsync(only: new FailsInSecondFrame());
        await CallAsync(1, Get, new RangeRequest());
        await NextAsync(FrameType.Data);
        Assert.Equal(FrameType.Reset, (await NextAsync()).Type);
    }

    [Fact]
    public async Task A_partly_sent_response_is_evicted_with_a_reset_that_clients_do_not_take_for_a_refusal()
    {
        await BeginAsync(window: 10);
        await CallAsync(1, Write, new RangeRequest { Limit = 1_500_000 });
        await NextAsync(FrameType.Data);

        _time.Advance(MemoryBudget.StallTime);
        Assert.True(Accounts.Create().Reserve(evict: null).TryAdd(1_000_000));

        Assert.Equal(Http2Error.Internal, (Http2Error)(await NextAsync(FrameType.Reset)).Payload[3]);
    }

    /// <summary>Sends the first 100 bytes of a message on each of several streams.</summary>
    private async Task BeginUploadsAsync(byte[] message, int count, uint first = 1)
    {
        for (uint stream = first; stream < first + (2 * count); stream += 2)
        {
            await OpenAsync(stream, Put);
            await SendBodyAsync(stream, message[..100], isLast: false);
        }
    }

    /// <summary>Waits for a WINDOW_UPDATE of a stream, and returns its increment.</summary>
    private async Task<int> WindowAsync(uint stream)
    {
        while (true)
        {
            if (await NextAsync(FrameType.WindowUpdate) is var frame && frame.Stream == stream)
            {
                return BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
            }
        }
    }

    private static byte[] PutOf(int size) => Message(new PutRequest { Value = ByteString.CopyFrom(new byte[size]) });

    private static byte[] Compress(byte[] frame)
    {
        var output = new MemoryStream();
        output.Write([1, 0, 0, 0, 0]);
        using (var gzip = new GZipStream(output, CompressionLevel.Optimal))
        {
            gzip.Write(frame.AsSpan(GrpcStreamBase.PrefixLength));
        }

        byte[] compressed = output.ToArray();
        BinaryPrimitives.WriteInt32BigEndian(compressed.AsSpan(1), compressed.Length - GrpcStreamBase.PrefixLength);
        return compressed;
    }

    private sealed class FailsInSecondFrame : GrpcMethod, IOutgoingBody
    {
        private int _frames;

        public override int MaxFrame => Limit;

        public long Size => 100_000;

        public void Fill(Span<byte> span) => span.Fill(++_frames == 1 ? (byte)1 : throw new IOException());

        public void Restart() => throw new NotSupportedException();

        public override void Start(GrpcStreamBase stream, ReadOnlySpan<byte> frame) =>
            _ = stream.RespondAsync(this, CancellationToken.None);

        public override void RefuseForMemory(GrpcStreamBase stream) => throw new NotSupportedException();

        public override void RefuseTooLarge(GrpcStreamBase stream, long size) => throw new NotSupportedException();
    }

    /// <summary>
    /// A gRPC method that leaves its stream open when a request is refused for lack of memory. This imitates a race in a real
    /// server: another thread has dropped the partly received request to free memory, but has not yet ended the call.
    /// </summary>
    private sealed class SlowToRefuse : GrpcMethod
    {
        public int Starts { get; private set; }

        public int Refusals { get; private set; }

        public override int MaxFrame => Limit;

        public override void Start(GrpcStreamBase stream, ReadOnlySpan<byte> frame)
        {
            Starts++;
            stream.End();
        }

        public override void RefuseForMemory(GrpcStreamBase stream) => Refusals++;

        public override void RefuseTooLarge(GrpcStreamBase stream, long size) => throw new NotSupportedException();
    }
}
