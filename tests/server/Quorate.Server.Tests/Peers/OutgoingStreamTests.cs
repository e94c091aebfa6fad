using System.Buffers;
using System.IO.Pipelines;
using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class OutgoingStreamTests
{
    [Fact]
    public async Task An_outgoing_peer_stream_ends_if_a_write_inside_TrySend_throws_an_unexpected_exception()
    {
        using var stream = new OutgoingStream(isAppendStream: false, new MemberMetrics().ClientSentBytes);
        Task running = stream.RunAsync(new FailingWriter(), output: null, TimeProvider.System, CancellationToken.None);

        // TrySend writes on the calling thread only while the stream's own thread is idle, so keep sending until a write fails.
        Assert.True(SpinWait.SpinUntil(() => !stream.TrySend(new Message { Type = MessageType.Heartbeat }), 60_000));
        await Assert.ThrowsAsync<ArithmeticException>(() => running.WaitAsync(TimeSpan.FromSeconds(60)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Large_messages_leave_in_pieces_and_arrive_in_order_with_small_ones(bool isAppendStream)
    {
        var random = new Random(1);
        ulong index = 0;
        Message[] sent = [Append(10), Append(1_500_000), Append(10), Append(0, 4095, 4096, 300_000, 7), Append(10)];
        var pipe = new Pipe();
        using var stream = new OutgoingStream(isAppendStream, new MemberMetrics().ClientSentBytes);
        Assert.All(sent, message => Assert.True(stream.TrySend(message)));
        Task running = stream.RunAsync(pipe.Writer, output: null, TimeProvider.System, CancellationToken.None);

        var codec = new AppendStreamCodec();
        List<Message> received = [];
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        for (ReadOnlySequence<byte> bytes = default; received.Count < sent.Length;)
        {
            ReadOnlySequence<byte> flushed = (await pipe.Reader.ReadAsync(limit.Token)).Buffer;
            Assert.InRange(flushed.Length, 1, 400_000);
            bytes = new([.. bytes.ToArray(), .. flushed.ToArray()]);
            pipe.Reader.AdvanceTo(flushed.End);
            while (isAppendStream ? codec.TryRead(ref bytes, from: 0, to: 0, out Message? next)
                : MessageStreamCodec.TryRead(ref bytes, out next))
            {
                received.AddRange(next is null ? [] : [next]);
            }
        }

        stream.Dispose();
        await running.WaitAsync(limit.Token);
        Assert.Equal(sent.Select(RaftWire.Encode), received.Select(RaftWire.Encode));

        Message Append(params int[] sizes) => new()
        {
            Type = MessageType.App,
            Term = 2,
            LogTerm = 2,
            Index = index,
            Commit = index,
            Entries = [.. sizes.Select(size => new Entry(2, ++index, EntryType.Normal, random.GetItems("abc"u8, size)))],
        };
    }

    /// <summary>Go etcd closes a stream that is silent for 5 s (spec 04 §5.5).</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_idle_stream_of_either_kind_carries_link_heartbeats(bool isAppendStream)
    {
        var pipe = new Pipe();
        using var stream = new OutgoingStream(isAppendStream, new MemberMetrics().ClientSentBytes);
        Task running = stream.RunAsync(pipe.Writer, output: null, TimeProvider.System, CancellationToken.None);

        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        ReadOnlySequence<byte> bytes = (await pipe.Reader.ReadAsync(limit.Token)).Buffer;

        Assert.True(isAppendStream ? new AppendStreamCodec().TryRead(ref bytes, from: 0, to: 0, out Message? message)
            : MessageStreamCodec.TryRead(ref bytes, out message));
        Assert.Null(message);
        stream.Dispose();
        await running.WaitAsync(limit.Token);
    }

    /// <summary>A writer that discards all bytes, but throws if it is called on the thread that created it.</summary>
    private sealed class FailingWriter : PipeWriter
    {
        private readonly int _thread = Environment.CurrentManagedThreadId;

        public override long UnflushedBytes => 0;

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
            Environment.CurrentManagedThreadId == _thread ? throw new ArithmeticException() : default;

        public override Memory<byte> GetMemory(int sizeHint = 0) => new byte[sizeHint + 100];

        public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

        public override void Advance(int bytes)
        {
        }

        public override void CancelPendingFlush()
        {
        }

        public override void Complete(Exception? exception = null)
        {
        }
    }
}
