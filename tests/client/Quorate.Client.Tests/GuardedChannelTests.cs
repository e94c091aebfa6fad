using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client.Receiving;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Transport;
using Quorate.Tests.Pooling;

namespace Quorate.Client.Tests;

/// <summary>Messages of any size arrive intact, and one that does not fit harms nothing but its call.</summary>
[AuditsArrayPool]
public sealed class GuardedChannelTests
{
    /// <summary>The prefix of a message that is longer than any array.</summary>
    private static readonly byte[] s_huge = [0, 0x7f, 0xff, 0xff, 0xff];

    [Theory]
    [InlineData(1, null)]
    [InlineData(7, null)]
    [InlineData(1 << 20, null)]
    [InlineData(1 << 20, "gzip")]
    [InlineData(1 << 20, "deflate")]
    public async Task The_messages_of_a_stream_arrive_intact_in_pieces_of_any_size(int piece, string? encoding)
    {
        // The lengths give messages as long as a placeholder, and around the size of the buffer of gRPC's reader.
        RangeStreamResponse[] sent =
        [
            new(),
            .. ((int[])[1, 2, 3, 4, .. Enumerable.Range(4080, 20), 70_000, 5, 20_000, 20_000])
                .Select(length => new RangeStreamResponse { RangeResponse = ListOf(length) }),
        ];
        using GuardedChannel channel = Open([.. sent.SelectMany(message => Frame(message, encoding))], piece, encoding);
        using AsyncServerStreamingCall<RangeStreamResponse> call = new KV.KVClient(channel.Calls).RangeStream(new());

        Assert.Equal(sent, await call.ResponseStream.ReadAllAsync().ToArrayAsync());
    }

    [Fact]
    public async Task Concurrent_calls_each_get_their_own_message()
    {
        await using FakeServer member = await FakeServer.StartAsync(new Lists());
        await using EtcdClient client = Patient.Client(member.Endpoint);

        await Parallel.ForAsync(0, 200, new ParallelOptions { MaxDegreeOfParallelism = 16 }, async (number, cancellation) =>
        {
            int length = number % 50 == 0 ? 3_000_000 + number : 100 * number;
            Assert.Equal(ListOf(length), await client.CallAsync(new RangeRequest { Limit = length },
                static (calls, options, request) => new KV.KVClient(calls).RangeAsync(request, options), true, cancellation));
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_response_that_does_not_fit_fails_its_call_with_a_clear_error(bool isRead)
    {
        await using FakeServer member = await FakeServer.StartAsync(new Lists());
        await using var client = new EtcdClient(Patient.Options with
        {
            Endpoints = [member.Endpoint],
            WrapHandler = network => new Replay(s_huge) { InnerHandler = network },
        });

        EtcdException error =
            await Assert.ThrowsAsync<EtcdException>(() => isRead ? client.GetAsync("k") : client.PutAsync("k", ""));

        Assert.Equal("the response of 2147483647 bytes does not fit into the client's free memory", error.Detail);
        Assert.Equal((StatusCode.ResourceExhausted, !isRead), (error.Code, error.MayHaveHappened));
    }

    /// <summary>A buffer that fills the heap, however briefly, makes allocations fail on all other threads.</summary>
    [Fact]
    public void A_message_that_does_not_fit_is_refused_before_its_buffer_is_allocated()
    {
        const int Size = 90 << 20;
        long before = GC.GetAllocatedBytesForCurrentThread();

        Assert.Throws<InsufficientMemoryException>(() => DivertedMessage.Allocate(Size, heapLimit: 96 << 20));

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Size / 10);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(10_000)]
    public async Task A_parser_that_runs_out_of_memory_fails_its_call_with_the_same_error(int length)
    {
        Marshaller<byte[]> greedy = Marshallers.Create(bytes => bytes, _ => new byte[int.MaxValue]);
        var method = new Method<byte[], byte[]>(MethodType.Unary, "etcdserverpb.KV", "Range", greedy, greedy);
        using GuardedChannel channel = Open(Frame(ListOf(length)));

        RpcException error =
            await Assert.ThrowsAsync<RpcException>(() => channel.Calls.AsyncUnaryCall(method, null, default, []).ResponseAsync);

        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.StartsWith($"the response of {ListOf(length).CalculateSize()} bytes does not fit", error.Status.Detail);
    }

    [Theory]
    [InlineData(3, null)]
    [InlineData(100, null)]
    [InlineData(100_000, null)]
    [InlineData(100_000, "gzip")]
    public async Task A_message_may_be_as_long_as_the_limit_but_no_longer(int length, string? encoding)
    {
        RangeResponse list = ListOf(length, symbols: 2);
        using GuardedChannel enough = Open(Frame(list, encoding), encoding: encoding, limit: list.CalculateSize()),
            tooLow = Open(Frame(list, encoding), encoding: encoding, limit: list.CalculateSize() - 1);

        Assert.Equal(list, await new KV.KVClient(enough.Calls).RangeAsync(new()));
        RpcException error =
            await Assert.ThrowsAsync<RpcException>(async () => await new KV.KVClient(tooLow.Calls).RangeAsync(new()));
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(100)]
    [InlineData(100_000)]
    public async Task A_message_that_is_cut_short_fails_its_call(int length)
    {
        using GuardedChannel channel = Open(Frame(ListOf(length))[..^Math.Max(length / 2, 9)]);

        await Assert.ThrowsAsync<RpcException>(async () => await new KV.KVClient(channel.Calls).RangeAsync(new()));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_message_of_a_call_that_ends_before_it_is_parsed_is_not_kept(bool endsFirst)
    {
        var diverted = new DivertedMessages();
        using var response = new HttpResponseMessage();
        var stream = new MessageDivertingStream(new Pieces(Frame(ListOf(5000)), 5000), response.Headers, diverted, 1 << 20, null);
        byte[] read = new byte[5 + DivertedMessages.PlaceholderLength];
        await (endsFirst ? stream.DisposeAsync() : default);
        await stream.ReadExactlyAsync(read);
        await (endsFirst ? default : stream.DisposeAsync());

        Assert.Throws<OperationCanceledException>(() => diverted.Resolve(new DivertedMessage(read[5..])));
    }

    [Fact]
    public void The_audit_reports_only_an_array_that_is_returned_twice()
    {
        var pool = ArrayPool<byte>.Create();
        byte[] early = pool.Rent(100);
        using var audit = new ArrayPoolAudit(pool);
        pool.Return(early);
        byte[] array = pool.Rent(100);
        pool.Return(array);
        Assert.Empty(audit.Faults);

        pool.Return(array);

        Assert.StartsWith("an array of 128 bytes was returned twice", Assert.Single(audit.Faults));
    }

    private static RangeResponse ListOf(long length, int symbols = 256)
    {
        var random = new Random((int)length);
        byte[] value = [.. Enumerable.Range(0, (int)length).Select(_ => (byte)random.Next(symbols))];
        return new RangeResponse { Kvs = { new KeyValue { Value = ByteString.CopyFrom(value) } } };
    }

    private static byte[] Frame(IMessage message, string? encoding = null)
    {
        byte[] bytes = message.ToByteArray();
        bool isCompressed = encoding is not null && bytes.Length > 0;
        if (isCompressed)
        {
            var output = new MemoryStream();
            using (Stream encoder = encoding == "gzip" ? new GZipStream(output, CompressionLevel.Fastest)
                : new ZLibStream(output, CompressionLevel.Fastest))
            {
                encoder.Write(bytes);
            }

            bytes = output.ToArray();
        }

        byte[] frame = [Convert.ToByte(isCompressed), 0, 0, 0, 0, .. bytes];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), bytes.Length);
        return frame;
    }

    private static GuardedChannel Open(byte[] body, int piece = int.MaxValue, string? encoding = null, int? limit = null) =>
        new(new Uri("http://127.0.0.1"), new Replay(body, piece, encoding), limit);

    /// <summary>Answers each call of the key-value service with the same body.</summary>
    private sealed class Replay(byte[] body, int piece = int.MaxValue, string? encoding = null) : DelegatingHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            if (!request.RequestUri!.AbsolutePath.StartsWith("/etcdserverpb.KV/", StringComparison.Ordinal))
            {
                return base.SendAsync(request, cancellationToken);
            }

            var response = new HttpResponseMessage
            {
                Version = HttpVersion.Version20,
                Content = new StreamContent(new Pieces(body, piece)) { Headers = { ContentType = new("application/grpc") } },
                Headers = { { "grpc-encoding", encoding ?? "identity" } },
                TrailingHeaders = { { "grpc-status", "0" } },
            };
            return Task.FromResult(response);
        }
    }

    /// <summary>Delivers at most one piece for each read, and continues on another thread at times.</summary>
    private sealed class Pieces(ReadOnlyMemory<byte> rest, int piece) : AsyncReadOnlyStream
    {
        private int _reads;

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (_reads++ % 100 < 3)
            {
                await Task.Yield();
            }

            int count = Math.Min(Math.Min(piece, buffer.Length), rest.Length);
            rest[..count].CopyTo(buffer);
            rest = rest[count..];
            return count;
        }
    }

    /// <summary>Takes the limit of a request as the length of the value.</summary>
    private sealed class Lists : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(ListOf(request.Limit));
    }
}
