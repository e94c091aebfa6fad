using Quorate.Http.Callers;

namespace Quorate.Http.Http2;

/// <summary>
/// Writes the responses of a connection. Any thread may call it: each method writes its frames under the connection's lock, and
/// starts sending them after it has released the lock.
/// </summary>
internal sealed class ResponseWriter(
    Lock gate, OutgoingFrameBuffer writer, StreamTable streams, ResponseScheduler scheduler, FrameSender sender)
{
    /// <inheritdoc cref="GrpcStreamBase.TryRespond"/>
    public bool TryRespond(Http2Stream stream, ReadOnlySpan<byte> message)
    {
        lock (gate)
        {
            if (stream.IsClosed)
            {
                return true;
            }

            if (!scheduler.Fits(stream, message.Length))
            {
                return false;
            }

            BeginResponse(stream);
            message.CopyTo(scheduler.AddData(stream, message.Length));
            writer.WriteGrpcTrailers(stream.Id);
            streams.Finish(stream);
        }

        sender.Send();
        return true;
    }

    /// <inheritdoc cref="GrpcStreamBase.TrySend"/>
    public bool TrySend(Http2Stream stream, ReadOnlySpan<byte> message, bool hasMore)
    {
        lock (gate)
        {
            if (stream.IsClosed)
            {
                throw new OperationCanceledException("the call has ended");
            }

            BeginResponse(stream);
            if (!scheduler.Fits(stream, message.Length) || !scheduler.HasRoom)
            {
                return false;
            }

            message.CopyTo(scheduler.AddData(stream, message.Length));
        }

        if (!hasMore)
        {
            sender.Send();
        }

        return true;
    }

    /// <summary>Sends a message body at the client's pace.</summary>
    /// <param name="isLast">True if the body completes a successful response.</param>
    /// <exception cref="OperationCanceledException">The call has ended or was cancelled.</exception>
    public async Task SendAsync(Http2Stream stream, IOutgoingBody body, bool isLast, CancellationToken cancellation)
    {
        var pending = new PendingBody(body, isLast);
        while (true)
        {
            Task? done = Offer(stream, pending);
            sender.Send();
            if (done is not null)
            {
                await WaitAsync(done, stream, pending, cancellation).ConfigureAwait(false);
            }
            else if (pending.Error is { } error)
            {
                throw error;
            }

            if (pending.ColdLength == 0)
            {
                return;
            }

            await LoadAsync(stream, pending, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Ends a successful gRPC response.</summary>
    public void End(Http2Stream stream)
    {
        lock (gate)
        {
            if (stream.IsClosed)
            {
                return;
            }

            BeginResponse(stream);
            writer.WriteGrpcTrailers(stream.Id);
            streams.Finish(stream);
        }

        sender.Send();
    }

    /// <summary>Ends a response that has no trailers.</summary>
    public void EndBody(Http2Stream stream)
    {
        lock (gate)
        {
            if (stream.IsClosed)
            {
                return;
            }

            writer.WriteEndOfBody(stream.Id);
            streams.Finish(stream);
        }

        sender.Send();
    }

    /// <summary>
    /// Sends header fields: the headers of a response, its trailers, or both in one block if there is no body. With
    /// <c>isLast</c>, they end the stream. If a message was cut off before such final fields, the stream is reset instead. On a
    /// closed stream nothing is written.
    /// </summary>
    public void SendFields(Http2Stream stream, int? status, IEnumerable<KeyValuePair<string, string>> fields, bool isLast)
    {
        lock (gate)
        {
            if (stream.IsClosed || (isLast && stream.IsTorn))
            {
                Break(stream, CallEnding.ResetOf(stream));
            }
            else if (!stream.SendsClientAway || !stream.Connection.Refusals.TryAdd(stream, status, fields))
            {
                WriteFields(stream, status, fields, isLast);
            }
        }

        sender.Send();
    }

    /// <summary>Resets a stream, before or during its response.</summary>
    public void Reset(Http2Stream stream, Http2Error error)
    {
        lock (gate)
        {
            Break(stream, error);
        }

        sender.Send();
    }

    /// <summary>Resets a stream and cancels its call.</summary>
    public void Reject(Http2Stream stream, Http2Error error)
    {
        Reset(stream, error);
        stream.Abort();
    }

    /// <summary>
    /// Ends a response for lack of memory. If no part of a unary gRPC response has gone out, its sending fails, so that the call
    /// can tell the client why. In all other cases the stream is reset.
    /// </summary>
    public void BreakOff(Http2Stream stream)
    {
        lock (gate)
        {
            if (stream is { Head.GrpcMethod.IsStream: false, IsTorn: false, Pending: null or { HasBegun: false } })
            {
                stream.IsEvicted = true;
                stream.Pending?.Done?.TrySetException(MemoryBudgetError.Error());
                stream.Pending = null;
                return;
            }
        }

        Reject(stream, CallEnding.ResetOf(stream));
    }

    /// <inheritdoc cref="FrameSender.WaitUntilSentAsync"/>
    public Task WaitUntilSentAsync() => sender.WaitUntilSentAsync();

    /// <summary>Lets the connection copy a body. Returns null if it has finished, failed or met a cold piece at once.</summary>
    private Task? Offer(Http2Stream stream, PendingBody pending)
    {
        lock (gate)
        {
            if (stream.IsClosed)
            {
                throw new OperationCanceledException("the call has ended");
            }

            if (stream.IsEvicted)
            {
                throw MemoryBudgetError.Error();
            }

            BeginResponse(stream);
            (stream.Pending, pending.ColdLength, pending.Done) = (pending, 0, null);
            scheduler.Enqueue(stream);
            scheduler.FillOutput();
            if (stream.Pending == pending && pending.ColdLength == 0)
            {
                pending.Done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }

            return pending.Done?.Task;
        }
    }

    /// <summary>
    /// Reads the cold piece of a body without the connection's lock. It keeps the bytes, because the page cache may lose them
    /// again before the connection copies them, and the response would then never advance.
    /// </summary>
    private async Task LoadAsync(Http2Stream stream, PendingBody pending, CancellationToken cancellation)
    {
        try
        {
            await stream.Account.DiskTurnAsync();
            cancellation.ThrowIfCancellationRequested();
            byte[] piece = new byte[pending.ColdLength];
            pending.Body.Fill(piece);
            pending.Loaded = piece;
        }
        catch
        {
            TryWithdraw(stream, pending);
            throw;
        }
    }

    private async Task WaitAsync(Task done, Http2Stream stream, PendingBody pending, CancellationToken cancellation)
    {
        await using CancellationTokenRegistration _ =
            cancellation.UnsafeRegister(_ => CancelPending(stream, pending, cancellation), null);
        await done.ConfigureAwait(false);
    }

    /// <summary>Removes a waiting response whose call was cancelled or has exceeded its deadline.</summary>
    private void CancelPending(Http2Stream stream, PendingBody pending, CancellationToken cancellation)
    {
        if (TryWithdraw(stream, pending))
        {
            pending.Done!.TrySetCanceled(cancellation);
        }
    }

    private bool TryWithdraw(Http2Stream stream, PendingBody pending)
    {
        lock (gate)
        {
            if (stream.Pending != pending)
            {
                return false;
            }

            stream.Pending = null;
            stream.IsTorn |= pending.HasBegun;
            return true;
        }
    }

    /// <summary>Writes the headers of a successful gRPC response if they were not sent yet.</summary>
    private void BeginResponse(Http2Stream stream)
    {
        if (!stream.IsBegun)
        {
            stream.IsBegun = true;
            writer.WriteGrpcHeaders(stream.Id, stream.ResponseHead);
        }
    }

    private void WriteFields(Http2Stream stream, int? status, IEnumerable<KeyValuePair<string, string>> fields, bool isLast)
    {
        const int FirstFinal = 200;
        stream.IsBegun |= status is null or >= FirstFinal;
        writer.WriteFields(stream.Id, status, fields, endsStream: isLast);
        if (isLast)
        {
            streams.Finish(stream);
        }
    }

    private void Break(Http2Stream stream, Http2Error error)
    {
        if (!stream.IsClosed)
        {
            streams.Reset(stream, error);
        }
    }
}
