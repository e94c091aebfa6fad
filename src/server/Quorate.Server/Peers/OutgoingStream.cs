using System.IO.Pipelines;
using System.Runtime.ExceptionServices;
using Quorate.Diagnostics.Metrics;
using Quorate.Fairness;
using Quorate.Http.Listening;
using Quorate.Raft.Messages;

namespace Quorate.Server.Peers;

/// <summary>
/// A stream that a peer has opened to receive this member's messages. A few small messages leave on the thread that sends them.
/// All others, and all that find the socket full, leave on the stream's own thread, so none waits for the thread pool. If the
/// queue is full, further messages are refused. It is thread-safe: <c>_gate</c> guards the queue and the flags, and only the
/// thread that has set <c>_isWriting</c> uses the connection.
/// </summary>
internal sealed class OutgoingStream : IDisposable
{
    private const int QueueLength = 4096;
    private const int MaxUnflushed = 256 * 1024;

    /// <summary>The most bytes of a large message per write. With their HTTP framing, they fit a buffer of 64 KiB.</summary>
    internal const int MaxPiece = 60 * 1024;

    /// <summary>
    /// A thread that calls <c>TrySend</c> writes the queue itself only if it has at most this many messages. Writing more would
    /// take longer than waking the stream's own thread.
    /// </summary>
    private const int FewMessages = 8;

    /// <summary>
    /// A thread that calls <c>TrySend</c> writes the queue itself only if the Raft entries in it have at most this many bytes of
    /// data.
    /// </summary>
    private const int MaxOnCaller = 64 * 1024;

    private static readonly TimeSpan s_heartbeatInterval = TimeSpan.FromSeconds(5.0 / 3);
    private static readonly TimeSpan s_writeTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How often a thread that waits for a full socket looks whether the stream was closed.</summary>
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(100);

    private readonly object _gate = new();

    /// <summary>The messages that wait to be written. A null entry stands for a heartbeat of the connection.</summary>
    private readonly Queue<Message?> _queue = new();

    /// <summary>
    /// The rest of a large message, which only the writing thread uses. Written at once, the message would be copied whole into
    /// the buffers of HTTP, TLS and the socket, for each peer.
    /// </summary>
    private readonly Queue<ReadOnlyMemory<byte>> _pieces = new();
    private readonly AppendStreamCodec _codec = new();
    private readonly Counter _sentBytes;
    private readonly Action _sendHere;
    private readonly bool _isAppendStream;
    private PipeWriter? _writer;
    private DirectSocketWriter? _output;

    /// <summary>A flush that has not completed at once. This happens only without a <see cref="DirectSocketWriter"/>.</summary>
    private Task<FlushResult>? _flushing;

    /// <summary>An unexpected exception of a write on a calling thread. The stream's own thread throws it.</summary>
    private ExceptionDispatchInfo? _failure;

    private long _queuedBytes;
    private bool _isWriting;

    /// <summary>
    /// Whether the next write is left to the stream's own thread, so that callers of <c>TrySend</c> must not write. It is set at
    /// first, when a heartbeat is due, when too much is queued for a caller, and when a write leaves data behind.
    /// </summary>
    private bool _needsThread = true;
    private volatile bool _isClosed;

    public OutgoingStream(bool isAppendStream, Counter sentBytes)
    {
        _isAppendStream = isAppendStream;
        _sentBytes = sentBytes;
        _sendHere = SendHere;
    }

    private bool HasUnsent => _flushing is not null || _output is { UnflushedBytes: > 0 };

    /// <summary>
    /// Queues a message, or returns false if the queue is full or the stream is closed. The calling thread writes a small message
    /// itself when its <see cref="DeferredActionBatch"/> ends. What the socket does not accept at once is left to the stream's
    /// own thread.
    /// </summary>
    public bool TrySend(Message message)
    {
        lock (_gate)
        {
            if (_isClosed || _queue.Count >= QueueLength)
            {
                return false;
            }

            _queue.Enqueue(message);
            _queuedBytes += message.CountEntryBytes();
        }

        DeferredActionBatch.Do(_sendHere);
        return true;
    }

    /// <summary>
    /// Writes messages until the peer disconnects or this stream is disposed, for example because the peer has opened a new one.
    /// Throws a <see cref="TimeoutException"/> if the socket accepts none of the pending data for five seconds (spec 04 §5.5).
    /// </summary>
    /// <param name="output">Direct access to the socket behind the writer; null if the listener does not offer it.</param>
    public async Task RunAsync(PipeWriter writer, DirectSocketWriter? output, TimeProvider time, CancellationToken aborted)
    {
        using CancellationTokenRegistration ending = aborted.Register(Dispose);
        (_writer, _output) = (writer, output);
        output?.IsCorked = true;
        try
        {
            await PeerIoThreadPool.RunAsync("peer-writer", () => Run(time)).ConfigureAwait(false);
        }
        finally
        {
            Dispose();
            output?.IsCorked = false;
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isClosed = true;
            Monitor.Pulse(_gate);
        }
    }

    private void SendHere()
    {
        lock (_gate)
        {
            if (_isWriting || _needsThread || _isClosed || _queue.Count == 0)
            {
                return;
            }

            if (_queue.Count > FewMessages || _queuedBytes > MaxOnCaller)
            {
                _needsThread = true;
                Monitor.Pulse(_gate);
                return;
            }

            _isWriting = true;
        }

        try
        {
            WriteSome();
        }
        catch (Exception error)
        {
            _failure = ExceptionDispatchInfo.Capture(error);
            Dispose();
        }

        EndWriting();
    }

    private void Run(TimeProvider time)
    {
        long heartbeat = time.GetTimestamp();
        while (BeginWriting(time, ref heartbeat))
        {
            // There is deliberately no "finally" here. After an exception, _isWriting stays set, so that no other thread writes
            // to the broken connection.
            AwaitSocket(time);
            WriteSome();
            EndWriting();
        }

        _failure?.Throw();

        // The stream was closed. A member that stops may have queued last messages, so send what the socket accepts without
        // waiting. A large message is cut off, and its receiver treats it as lost.
        WriteSome();
    }

    /// <summary>Waits until there is work for the stream's own thread. Returns false if the stream was closed.</summary>
    private bool BeginWriting(TimeProvider time, ref long heartbeat)
    {
        lock (_gate)
        {
            while (_isWriting || !(_needsThread || _isClosed))
            {
                TimeSpan left = s_heartbeatInterval - time.GetElapsedTime(heartbeat);
                if (left > TimeSpan.Zero)
                {
                    Monitor.Wait(_gate, (int)left.TotalMilliseconds + 1);
                    continue;
                }

                heartbeat = time.GetTimestamp();
                _queue.Enqueue(null);
                _needsThread = true;
            }

            _isWriting = true;
            return !_isClosed;
        }
    }

    private void EndWriting()
    {
        lock (_gate)
        {
            _isWriting = false;
            _needsThread = _queue.Count > 0 || _pieces.Count > 0 || HasUnsent;
            if (_needsThread || _isClosed)
            {
                Monitor.Pulse(_gate);
            }
        }
    }

    /// <summary>Blocks until the socket has taken everything that was written, or the stream is closed.</summary>
    private void AwaitSocket(TimeProvider time)
    {
        for (long progress = time.GetTimestamp(); HasUnsent && !_isClosed;)
        {
            if (_flushing is null ? _output!.TrySend(s_pollInterval) : Task.WaitAny([_flushing], s_pollInterval) == 0)
            {
                _flushing = null;
                progress = time.GetTimestamp();
            }
            else if (time.GetElapsedTime(progress) >= s_writeTimeout)
            {
                throw new TimeoutException();
            }
        }
    }

    /// <summary>Writes and flushes queued messages, unless earlier ones wait for the socket. It never waits.</summary>
    private void WriteSome()
    {
        if (HasUnsent)
        {
            return;
        }

        PipeWriter writer = _writer!;
        try
        {
            // Reserve the buffer once, so that it is not enlarged and copied several times. The extra bytes leave room for
            // framing and TLS.
            int expected = _pieces.Count > 0 ? MaxUnflushed : (int)Math.Min(Volatile.Read(ref _queuedBytes), MaxUnflushed);
            _output?.Reserve(expected == 0 ? 0 : expected + (expected / 64) + 256);
            while (writer.UnflushedBytes < MaxUnflushed)
            {
                if (_pieces.TryDequeue(out ReadOnlyMemory<byte> piece))
                {
                    piece.Span.CopyTo(writer.GetSpan(piece.Length));
                    writer.Advance(piece.Length);
                }
                else if (TryDequeue(out Message? message))
                {
                    Write(writer, message);
                }
                else
                {
                    break;
                }
            }

            _sentBytes.Add(writer.UnflushedBytes);
            ValueTask<FlushResult> flushing = writer.FlushAsync();
            _flushing = flushing.IsCompleted ? null : flushing.AsTask();
            if (_output is { UnflushedBytes: > 0 })
            {
                _output.TrySend(TimeSpan.Zero);
            }

            if (_flushing is null && flushing.Result.IsCompleted)
            {
                Dispose();
            }
        }
        catch (Exception error) when (PeerTransport.IsFailure(error))
        {
            // The connection broke.
            Dispose();
        }
    }

    private bool TryDequeue(out Message? message)
    {
        lock (_gate)
        {
            bool hasNext = _queue.TryDequeue(out message);
            _queuedBytes -= message?.CountEntryBytes() ?? 0;
            return hasNext;
        }
    }

    private void Enqueue(IEnumerable<ReadOnlyMemory<byte>> pieces)
    {
        foreach (ReadOnlyMemory<byte> piece in pieces)
        {
            for (int start = 0; start < piece.Length; start += MaxPiece)
            {
                _pieces.Enqueue(piece.Slice(start, Math.Min(MaxPiece, piece.Length - start)));
            }
        }
    }

    private void Write(PipeWriter writer, Message? message)
    {
        switch (message, _isAppendStream)
        {
            case (null, true):
                AppendStreamCodec.WriteHeartbeat(writer);
                break;
            case (null, false):
                MessageStreamCodec.WriteHeartbeat(writer);
                break;
            case (_, _) when message.CountEntryBytes() > MaxUnflushed:
                Enqueue(_isAppendStream ? _codec.EncodeInPieces(message) : MessageStreamCodec.EncodeInPieces(message));
                break;
            case (_, true):
                _codec.Write(writer, message);
                break;
            default:
                MessageStreamCodec.Write(writer, message);
                break;
        }
    }
}
