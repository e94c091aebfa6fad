using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using Quorate.Diagnostics.Threads;

namespace Quorate.Http.Http2;

/// <summary>
/// The output buffer and the open streams. All state that several threads share is here. <c>_gate</c> guards it.
/// </summary>
internal sealed partial class Http2Connection
{
    /// <summary>
    /// Limits of the output buffer in bytes. Above the first, large responses wait. Above the second, no more requests are read.
    /// </summary>
    private const int MaxUnsent = 64 * 1024;
    private const int MaxUnread = 1024 * 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<uint, Http2Stream> _streams = [];

    /// <summary>Streams that have something to send and an open window. They take turns, one piece at a time.</summary>
    private readonly Queue<Http2Stream> _ready = [];
    private readonly OutputBuffer _output = new();
    private readonly HpackEncoder _encoder = new();
    private readonly Action _send;
    private long _sendWindow = DefaultWindow;
    private long _receiveWindow = ConnectionWindow;
    private long _unacknowledged;
    private long _sentAt;
    private uint _firstWindow = DefaultWindow;
    private bool _isSending;
    private bool _isBroken;
    private bool _isClosing;
    private TaskCompletionSource? _sent;

    /// <inheritdoc cref="CallStream.TryRespond"/>
    public bool TryRespond(Http2Stream stream, ReadOnlySpan<byte> message)
    {
        lock (_gate)
        {
            if (stream.IsClosed)
            {
                EndWork(stream);
                return true;
            }

            if (message.Length > MaxFrame || message.Length > _sendWindow || message.Length > stream.SendWindow)
            {
                return false;
            }

            BeginResponse(stream);
            AddFrame(FrameType.Data, FrameFlags.None, stream.Id, message.Length);
            message.CopyTo(_output.Add(message.Length));
            _sendWindow -= message.Length;
            EndResponse(stream);
        }

        Send();
        return true;
    }

    /// <inheritdoc cref="CallStream.TrySend"/>
    public bool TrySend(Http2Stream stream, ReadOnlySpan<byte> message, bool hasMore)
    {
        lock (_gate)
        {
            if (stream.IsClosed)
            {
                throw new OperationCanceledException("the call has ended");
            }

            BeginResponse(stream);
            if (message.Length > MaxFrame || message.Length > _sendWindow || message.Length > stream.SendWindow
                || _output.Length >= MaxUnsent)
            {
                return false;
            }

            AddFrame(FrameType.Data, FrameFlags.None, stream.Id, message.Length);
            message.CopyTo(_output.Add(message.Length));
            _sendWindow -= message.Length;
            stream.SendWindow -= message.Length;
        }

        if (!hasMore)
        {
            Send();
        }

        return true;
    }

    /// <summary>Sends a message body at the client's pace.</summary>
    /// <param name="isLast">True if the body completes a successful response.</param>
    /// <exception cref="OperationCanceledException">The call has ended or was cancelled.</exception>
    public async Task SendAsync(Http2Stream stream, IBody body, bool isLast, CancellationToken cancellation)
    {
        var pending = new PendingBody(body, isLast);
        Task? done = null;
        lock (_gate)
        {
            if (stream.IsClosed)
            {
                throw new OperationCanceledException("the call has ended");
            }

            BeginResponse(stream);
            stream.Pending = pending;
            Enqueue(stream);
            FillOutput();
            if (stream.Pending == pending)
            {
                pending.Done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                done = pending.Done.Task;
                UpdateWork(stream);
            }
        }

        Send();
        if (done is not null)
        {
            await WaitAsync(done, stream, pending, cancellation).ConfigureAwait(false);
        }
        else if (pending.Fault is { } fault)
        {
            throw fault;
        }
    }

    private async Task WaitAsync(Task done, Http2Stream stream, PendingBody pending, CancellationToken cancellation)
    {
        await using CancellationTokenRegistration _ = cancellation.UnsafeRegister(_ =>
            CancelPending(stream, pending, cancellation), null);
        await done.ConfigureAwait(false);
    }

    /// <summary>Ends a successful gRPC response.</summary>
    public void End(Http2Stream stream)
    {
        lock (_gate)
        {
            if (stream.IsClosed)
            {
                EndWork(stream);
                return;
            }

            BeginResponse(stream);
            EndResponse(stream);
        }

        Send();
    }

    /// <summary>Ends a response that has no trailers.</summary>
    public void EndBody(Http2Stream stream)
    {
        lock (_gate)
        {
            if (stream.IsClosed)
            {
                EndWork(stream);
                return;
            }

            AddFrame(FrameType.Data, FrameFlags.EndStream, stream.Id, 0);
            Finish(stream);
        }

        Send();
    }

    /// <summary>
    /// Sends header fields: the headers of a response, its trailers, or both in one frame if there is no body. The last fields
    /// end the stream.
    /// </summary>
    public void SendFields(Http2Stream stream, int? status, IEnumerable<KeyValuePair<string, string>> fields, bool isLast)
    {
        lock (_gate)
        {
            if (stream.IsClosed || (isLast && stream.IsTorn))
            {
                Break(stream, Http2Error.Cancel);
            }
            else
            {
                AddFields(stream, status, fields, isLast);
            }
        }

        Send();
    }

    /// <summary>Resets a stream, before or during its response.</summary>
    public void Reset(Http2Stream stream, Http2Error error)
    {
        lock (_gate)
        {
            Break(stream, error);
        }

        Send();
    }

    private void Break(Http2Stream stream, Http2Error error)
    {
        if (!stream.IsClosed)
        {
            AddReset(stream.Id, error);
            Close(stream, isReset: true);
        }

        EndWork(stream);
    }

    private void AddFields(Http2Stream stream, int? status, IEnumerable<KeyValuePair<string, string>> fields, bool isLast)
    {
        const int FirstFinal = 200;
        stream.IsBegun |= status is null or >= FirstFinal;
        var block = new ArrayBufferWriter<byte>();
        _encoder.Write(block, status, fields);
        ReadOnlySpan<byte> left = block.WrittenSpan;
        FrameType type = FrameType.Headers;
        do
        {
            ReadOnlySpan<byte> piece = left[..Math.Min(left.Length, MaxFrame)];
            left = left[piece.Length..];
            FrameFlags flags = (left.IsEmpty ? FrameFlags.EndHeaders : 0) | (isLast && type == FrameType.Headers
                ? FrameFlags.EndStream : 0);
            AddFrame(type, flags, stream.Id, piece.Length);
            piece.CopyTo(_output.Add(piece.Length));
            type = FrameType.Continuation;
        }
        while (!left.IsEmpty);
        if (isLast)
        {
            Finish(stream);
        }
        else
        {
            UpdateWork(stream);
        }
    }

    private Http2Stream? Open(uint id, RequestHead head)
    {
        lock (_gate)
        {
            if (_isClosing || _streams.Count >= _server.Limits.MaxStreams)
            {
                return null;
            }

            var stream = new Http2Stream(this, id, head, _firstWindow);
            _streams.Add(id, stream);
            return stream;
        }
    }

    private Http2Stream? Find(uint id)
    {
        lock (_gate)
        {
            return _streams.GetValueOrDefault(id);
        }
    }

    /// <summary>Writes the headers of a successful gRPC response if they were not sent yet.</summary>
    private void BeginResponse(Http2Stream stream)
    {
        if (stream.IsBegun)
        {
            return;
        }

        stream.IsBegun = true;
        if (stream.ResponseHead is { } fields)
        {
            const int Ok = 200;
            var custom = new ArrayBufferWriter<byte>();
            _encoder.Write(custom, Ok, fields);
            AddFrame(FrameType.Headers, FrameFlags.EndHeaders, stream.Id, custom.WrittenCount);
            custom.WrittenSpan.CopyTo(_output.Add(custom.WrittenCount));
            return;
        }

        Span<byte> block = stackalloc byte[HpackEncoder.MaxGrpcSize];
        block = block[.._encoder.WriteGrpcHead(block)];
        AddFrame(FrameType.Headers, FrameFlags.EndHeaders, stream.Id, block.Length);
        block.CopyTo(_output.Add(block.Length));
    }

    private void EndResponse(Http2Stream stream)
    {
        Span<byte> block = stackalloc byte[HpackEncoder.MaxGrpcSize];
        block = block[.._encoder.WriteGrpcTail(block)];
        AddFrame(FrameType.Headers, FrameFlags.EndHeaders | FrameFlags.EndStream, stream.Id, block.Length);
        block.CopyTo(_output.Add(block.Length));
        Finish(stream);
    }

    /// <summary>Closes a stream whose response is complete.</summary>
    private void Finish(Http2Stream stream)
    {
        _finished++;
        Close(stream);
        EndWork(stream);
    }

    /// <summary>Closes a stream. If its request is incomplete, also tells the client to stop sending.</summary>
    /// <param name="isReset">True if a reset was already sent to the client.</param>
    private void Close(Http2Stream stream, bool isReset = false)
    {
        stream.IsClosed = true;
        _streams.Remove(stream.Id);
        ReturnToWindow(stream.Unread);
        if (stream.Pending is { } pending)
        {
            stream.Pending = null;
            pending.Done?.TrySetException(new OperationCanceledException("the call has ended"));
        }

        if (stream.HeldPlace is not null && _server.Held.Remove(stream))
        {
            stream.DropPart();
        }

        if (!stream.HasEnded)
        {
            _closed.Add(stream.Id);
            if (!isReset)
            {
                AddReset(stream.Id, Http2Error.None);
            }
        }

        UpdateWork(stream);
    }

    private void AddFrame(FrameType type, FrameFlags flags, uint stream, int length)
    {
        _hasAnswered |= type is FrameType.Data or FrameType.Headers;
        Span<byte> frame = _output.Add(FrameHeader);
        BinaryPrimitives.WriteInt32BigEndian(frame, length << 8);
        frame[3] = (byte)type;
        frame[4] = (byte)flags;
        BinaryPrimitives.WriteUInt32BigEndian(frame[5..], stream);
    }

    /// <summary>
    /// Starts sending the output buffer unless that is in progress. Within a <see cref="ThreadBatch"/> it starts at the end of
    /// the batch, so that everything written in the batch is sent together.
    /// </summary>
    private void Send()
    {
        lock (_gate)
        {
            if (_isSending || _output.Length == 0)
            {
                return;
            }

            _isSending = true;
        }

        ThreadBatch.Do(_send);
    }

    private async Task SendAllAsync()
    {
        try
        {
            while (true)
            {
                ArraySegment<byte> bytes;
                lock (_gate)
                {
                    FillOutput();
                    if (_output.Length == 0 || _isBroken)
                    {
                        EndSending();
                        break;
                    }

                    bytes = _output.Detach();
                }

                await _channel.SendAsync(bytes).ConfigureAwait(false);
                _sentAt = Environment.TickCount64;
                OutputBuffer.Return(bytes.Array!);
            }
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException
            or OperationCanceledException
            or InvalidOperationException)
        {
            lock (_gate)
            {
                _isBroken = true;
                EndSending();
            }

            _context.Abort();
        }
    }

    private void EndSending()
    {
        _isSending = false;
        _sent?.TrySetResult();
        _sent = null;
    }
}
