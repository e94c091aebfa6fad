using System.IO.Pipelines;
using Quorate.Raft;
using Quorate.Server.Operations;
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
