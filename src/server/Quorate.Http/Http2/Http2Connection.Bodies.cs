namespace Quorate.Http.Http2;

/// <summary>
/// Sending of large responses. Whenever the output buffer has room, the connection copies a piece of each waiting response in
/// turn. So no response blocks another, and a response whose client reads slowly uses no buffer.
/// </summary>
internal sealed partial class Http2Connection
{
    /// <summary>Ends an incomplete request that makes no progress, because its memory is needed.</summary>
    public void EndStalled(Http2Stream stream)
    {
        Reset(stream, Http2Error.EnhanceYourCalm);
        stream.Abort();
    }

    /// <summary>Queues a stream for sending if it has something to send and its flow-control window is open.</summary>
    private void Enqueue(Http2Stream stream)
    {
        if (!stream.IsQueued && stream.Pending is { } pending && (stream.SendWindow > 0 || pending.Left == 0))
        {
            stream.IsQueued = true;
            _ready.Enqueue(stream);
        }
    }

    /// <summary>Copies pieces of the waiting responses into the output buffer, as far as there is room.</summary>
    private void FillOutput()
    {
        while (_output.Length < MaxUnsent && _sendWindow > 0 && _ready.TryDequeue(out Http2Stream? stream))
        {
            stream.IsQueued = false;
            if (stream.Pending is not { } pending)
            {
                continue;
            }

            // A single stream may use all the room at once.
            int room = _ready.Count == 0 ? MaxUnsent - _output.Length : MaxFrame;
            long count = Math.Min(Math.Min(pending.Left, room), Math.Min(_sendWindow, stream.SendWindow));
            try
            {
                for (int length; count > 0; count -= length)
                {
                    length = (int)Math.Min(count, MaxFrame);
                    Copy(stream, pending, length);
                }
            }
            catch (Exception fault)
            {
                // The body could not be read. Reset the stream, so that the client does not mistake the part for the whole.
                pending.Fault = fault;
                stream.Pending = null;
                AddReset(stream.Id, Http2Error.Internal);
                Close(stream, isReset: true);
                pending.Done?.TrySetException(fault);
                continue;
            }

            if (pending.Left > 0)
            {
                Enqueue(stream);
                continue;
            }

            stream.Pending = null;
            if (pending.IsLast)
            {
                EndResponse(stream);
            }
            else
            {
                UpdateWork(stream);
            }

            pending.Done?.TrySetResult();
        }
    }

    private void Copy(Http2Stream stream, PendingBody pending, int length)
    {
        AddFrame(FrameType.Data, FrameFlags.None, stream.Id, length);
        Span<byte> room = _output.Add(length);
        _sendWindow -= length;
        stream.SendWindow -= length;
        pending.Left -= length;
        try
        {
            pending.Body.Fill(room);
        }
        catch
        {
            // Clear the space: the pooled buffer may still contain data of other clients.
            room.Clear();
            throw;
        }
    }

    /// <summary>Removes a waiting response whose call was cancelled or has exceeded its deadline.</summary>
    private void CancelPending(Http2Stream stream, PendingBody pending, CancellationToken cancellation)
    {
        lock (_gate)
        {
            if (stream.Pending != pending)
            {
                return;
            }

            stream.Pending = null;
            stream.IsTorn |= pending.HasBegun;
            UpdateWork(stream);
        }

        pending.Done!.TrySetCanceled(cancellation);
    }
}
