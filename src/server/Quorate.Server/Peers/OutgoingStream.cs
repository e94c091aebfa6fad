using System.IO.Pipelines;
using System.Threading.Channels;
using Quorate.Diagnostics.Threads;
using Quorate.Raft;

namespace Quorate.Server.Peers;

/// <summary>
/// A stream that a peer has opened to receive this member's messages. If its queue is full, further messages are refused.
/// </summary>
internal sealed class OutgoingStream : IDisposable
{
    private const int QueueLength = 4096;
    private const int MaxUnflushed = 256 * 1024;

    /// <summary>So many messages are sent in about the time that waking a thread takes.</summary>
    private const int FewMessages = 8;

    /// <summary>The maximum size in bytes of the entries in a message that the calling thread sends itself.</summary>
    private const int MaxOnCaller = 64 * 1024;

    private static readonly TimeSpan s_heartbeatInterval = TimeSpan.FromSeconds(5.0 / 3);
    private static readonly TimeSpan s_writeTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Null stands for a heartbeat of the connection.</summary>
    private readonly Channel<Message?> _queue = Channel.CreateBounded<Message?>(
        new BoundedChannelOptions(QueueLength) { SingleReader = true });

    /// <summary>
    /// If <see cref="RunAsync"/> waits for it, the thread that signals continues it until it has to wait again.
    /// </summary>
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, AllowSynchronousContinuations = true });

    private readonly CancellationTokenSource _closed = new();
    private readonly Operations.Metrics.Counter _sentBytes;
    private readonly Action _sendHere;
    private readonly bool _isAppendStream;

    public OutgoingStream(bool isAppendStream, Operations.Metrics.Counter sentBytes)
    {
        _isAppendStream = isAppendStream;
        _sentBytes = sentBytes;
        _sendHere = () => _signal.Writer.TryWrite(true);
    }

    /// <summary>
    /// Queues a message. A small one leaves on the calling thread at the end of its step (<see cref="ThreadBatch"/>), as far as
    /// the socket takes it at once.
    /// </summary>
    public bool TrySend(Message message)
    {
        if (!_queue.Writer.TryWrite(message))
        {
            return false;
        }

        if (_queue.Reader.Count <= FewMessages && IsSmall(message))
        {
            ThreadBatch.Do(_sendHere);
        }
        else
        {
            SendOnPool();
        }

        return true;
    }

    /// <summary>
    /// Writes messages until the peer disconnects or opens a new stream instead. Throws a <see cref="TimeoutException"/> if the
    /// peer receives nothing for five seconds (spec 04 §5.5).
    /// </summary>
    public async Task RunAsync(PipeWriter writer, TimeProvider time, CancellationToken aborted)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(aborted, _closed.Token);
        using CancellationTokenRegistration ending = ended.Token.Register(Complete);
        using ITimer heartbeats = time.CreateTimer(_ => SendHeartbeat(), null, s_heartbeatInterval, s_heartbeatInterval);
        var codec = new AppendStreamCodec();
        try
        {
            while (_queue.Reader.Count > 0 || !ended.IsCancellationRequested)
            {
                if (_queue.Reader.Count == 0)
                {
                    await _signal.Reader.ReadAsync(CancellationToken.None).ConfigureAwait(false);
                    continue;
                }

                while (writer.UnflushedBytes < MaxUnflushed && _queue.Reader.TryRead(out Message? message))
                {
                    Write(writer, codec, message);
                }

                _sentBytes.Add(writer.UnflushedBytes);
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

    private static bool IsSmall(Message message)
    {
        long size = 0;
        for (int index = 0; index < message.Entries.Count; index++)
        {
            size += message.Entries[index].Data.Length;
        }

        return size <= MaxOnCaller;
    }

    private void SendOnPool() => ThreadPool.UnsafeQueueUserWorkItem(send => send(), _sendHere, preferLocal: false);

    private void SendHeartbeat()
    {
        _queue.Writer.TryWrite(null);
        _sendHere();
    }

    private void Complete()
    {
        _queue.Writer.TryComplete();
        SendOnPool();
    }

    private void Write(PipeWriter writer, AppendStreamCodec codec, Message? message)
    {
        switch (message, _isAppendStream)
        {
            case (null, true):
                AppendStreamCodec.WriteHeartbeat(writer);
                break;
            case (null, false):
                MessageStreamCodec.WriteHeartbeat(writer);
                break;
            case (_, true):
                codec.Write(writer, message);
                break;
            default:
                MessageStreamCodec.Write(writer, message);
                break;
        }
    }
}
