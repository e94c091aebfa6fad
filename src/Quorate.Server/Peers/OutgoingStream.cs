using System.IO.Pipelines;
using System.Threading.Channels;
using Quorate.Raft;

namespace Quorate.Server.Peers;

/// <summary>
/// A stream that a peer has opened to receive this member's messages. If its queue is full, further messages are refused.
/// </summary>
internal sealed class OutgoingStream(bool isAppendStream, Operations.Metrics.Counter sentBytes) : IDisposable
{
    private const int QueueLength = 4096;
    private const int MaxUnflushed = 256 * 1024;

    private static readonly TimeSpan s_heartbeatInterval = TimeSpan.FromSeconds(5.0 / 3),
        s_writeTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Null stands for a heartbeat of the connection.</summary>
    private readonly Channel<Message?> _queue = Channel.CreateBounded<Message?>(
        new BoundedChannelOptions(QueueLength) { SingleReader = true });
    private readonly CancellationTokenSource _closed = new();

    public bool TrySend(Message message) => _queue.Writer.TryWrite(message);

    /// <summary>
    /// Writes messages until the peer disconnects or opens a new stream instead. Throws a <see cref="TimeoutException"/> if the
    /// peer receives nothing for five seconds (spec 04 §5.5).
    /// </summary>
    public async Task RunAsync(PipeWriter writer, TimeProvider time, CancellationToken aborted)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(aborted, _closed.Token);
        using CancellationTokenRegistration ending = ended.Token.Register(() => _queue.Writer.TryComplete());
        using ITimer heartbeats = time.CreateTimer(_ => _queue.Writer.TryWrite(null), null, s_heartbeatInterval,
            s_heartbeatInterval);
        var codec = new AppendStreamCodec();
        try
        {
            while (await _queue.Reader.WaitToReadAsync(CancellationToken.None).ConfigureAwait(false))
            {
                while (writer.UnflushedBytes < MaxUnflushed && _queue.Reader.TryRead(out Message? message))
                {
                    if (message is null)
                    {
                        WriteHeartbeat(writer);
                    }
                    else if (isAppendStream)
                    {
                        codec.Write(writer, message);
                    }
                    else
                    {
                        MessageStreamCodec.Write(writer, message);
                    }
                }

                sentBytes.Add(writer.UnflushedBytes);
                ValueTask<FlushResult> flushing = writer.FlushAsync(ended.Token);
                FlushResult flushed = flushing.IsCompletedSuccessfully
                    ? flushing.Result
                    : await flushing.AsTask().WaitAsync(s_writeTimeout, time, ended.Token).ConfigureAwait(false);
                if (flushed.IsCompleted)
                {
                    return;
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The peer has disconnected, or was removed.
        }
        catch (IOException)
        {
            // The connection broke.
        }
        finally
        {
            _queue.Writer.TryComplete();
        }
    }

    public void Dispose()
    {
        _queue.Writer.TryComplete();
        _closed.Cancel();
    }

    private void WriteHeartbeat(PipeWriter writer)
    {
        if (isAppendStream)
        {
            AppendStreamCodec.WriteHeartbeat(writer);
        }
        else
        {
            MessageStreamCodec.WriteHeartbeat(writer);
        }
    }
}
