using System.Buffers;
using System.IO.Pipelines;

namespace Quorate.Http.Http2;

/// <summary>The byte stream of a connection that offers only pipes.</summary>
internal sealed class PipeChannel(IDuplexPipe pipe) : IByteChannel
{
    public async ValueTask<int> ReceiveAsync(Memory<byte> buffer)
    {
        ReadResult read = await pipe.Input.ReadAsync().ConfigureAwait(false);
        int count = (int)Math.Min(read.Buffer.Length, buffer.Length);
        ReadOnlySequence<byte> bytes = read.Buffer.Slice(0, count);
        bytes.CopyTo(buffer.Span);
        pipe.Input.AdvanceTo(bytes.End);
        return count;
    }

    public async ValueTask SendAsync(ReadOnlyMemory<byte> bytes)
    {
        FlushResult flushed = await pipe.Output.WriteAsync(bytes).ConfigureAwait(false);
        if (flushed.IsCompleted)
        {
            throw new IOException("the client has gone");
        }
    }

    public ValueTask EndSendingAsync() => pipe.Output.CompleteAsync();
}
