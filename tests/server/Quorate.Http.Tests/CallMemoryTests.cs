using System.Buffers.Binary;
using System.IO.Compression;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Protocol;
using static Quorate.Http.Tests.Calls;

namespace Quorate.Http.Tests;

/// <summary>
/// Requests and responses are charged to the memory budget, and a caller that uses too much memory does not affect others.
/// </summary>
public sealed class CallMemoryTests : CallTestBase
{
    private const int Limit = 2 << 20;

    private static readonly (string, string) s_gzip = ("grpc-encoding", "gzip");

    public CallMemoryTests() => Accounts = new Accounts(Limit);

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

    /// <summary>Covers a new request from the caller that uses the most memory, and then one from another caller.</summary>
    [Fact]
    public async Task The_server_drops_a_request_of_the_client_that_uses_the_most_memory_when_the_memory_budget_is_full()
    {
        await BeginAsync();
        for (uint stream = 1; stream <= 5; stream += 2)
        {
            await OpenAsync(stream, Put);
            await SendBodyAsync(stream, PutOf(1_000_000)[..950_000], isLast: false);
        }

        Assert.Contains(Refused, await TrailersAsync(5));
        await BeginAsync();
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(500_000));
        Assert.Contains(StatusOk, await TrailersAsync(1));
        await Eventually.HoldsAsync(() => Budget.Used < 1_000_000);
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
        Assert.InRange(Budget.Used, Limit / 4, Limit / 2);
        await BeginAsync();
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(300_000));
        Assert.Contains(StatusOk, await TrailersAsync(1));
        Service.Release();
        await Eventually.HoldsAsync(() => Budget.Used == 0);
    }

    [Fact]
    public async Task The_server_closes_a_connection_with_idle_streams_when_another_client_needs_their_memory()
    {
        var time = new FakeTimeProvider();
        Accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(Limit, time));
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

        // An idle stream might be about to end. The server therefore takes memory away from such a stream only after the stream
        // has held it for MemoryBudget.StallTime.
        Assert.False(Accounts.Create().Reserve(evict: null).TryAdd(300_000));
        time.Advance(MemoryBudget.StallTime);
        await BeginAsync();
        await OpenAsync(1, Put);
        await SendBodyAsync(1, PutOf(300_000));
        Assert.Contains(StatusOk, await TrailersAsync(1));
        await await Task.WhenAny(ended);
        Assert.Equal(1, ended.Count(connection => connection.IsCompleted));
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

        // A second caller needs less memory than the first caller holds. To make room, the server drops the first caller's unsent
        // response.
        await BeginAsync();
        await CallAsync(1, Get, new RangeRequest { Limit = 900_000 });
        Assert.Contains(StatusOk, await TrailersAsync(1));
        await Eventually.HoldsAsync(() => Budget.Used == 0 && Service.Running == 0);
    }

    [Theory]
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

    [Fact]
    public async Task A_connection_with_200_KB_of_unsent_responses_stays_open_when_the_memory_budget_is_exhausted()
    {
        Assert.True(Accounts.Create().Reserve(evict: null).TryAdd(Limit));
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
        const string Applied = $"grpc-status=8 grpc-message={MemoryBudget.LostResponseText}";
        await BeginAsync(window: 0);
        await CallAsync(1, Write, new RangeRequest { Limit = 1_500_000 });
        Fields((await NextAsync(FrameType.Headers)).Payload);
        await CallAsync(3, Write, new RangeRequest { Limit = 1_500_000 });
        Assert.Contains(Applied, await TrailersAsync(3));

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

    private sealed class FailsInSecondFrame : GrpcMethod, IBody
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
