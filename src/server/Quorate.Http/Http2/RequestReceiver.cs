using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Handles the frames that belong to a request: it opens streams, starts their calls, passes on their bodies, and rejects
/// violations of the protocol (RFC 9113 §5.1, §8.1). The reading thread calls it, except for <see cref="Refill"/>. It takes the
/// connection's lock for shared state, and never holds it while the method of a call runs.
/// </summary>
/// <remarks>
/// Frames for a stream that is not open are ignored, as in etcd. Most were sent before the client knew of its end. The others are
/// slips, such as grpc-java's DATA after its own RST_STREAM, which must not cost the connection's other calls.
/// </remarks>
internal sealed class RequestReceiver(
    Http2Connection connection,
    Lock gate,
    OutgoingFrameBuffer writer,
    StreamTable streams,
    ReceiveWindows windows,
    ResponseScheduler scheduler,
    FrameSender sender)
{
    /// <summary>The memory of a unary call in bytes, apart from its headers and messages.</summary>
    private const int CallSize = 1024;

    /// <summary>
    /// The memory of a plain HTTP request in bytes, apart from its headers and body. It is larger than that of a gRPC call
    /// because of its tasks, queues and timers.
    /// </summary>
    private const int ExchangeSize = 8 * 1024;

    private readonly HeaderBlockReader _headers = new(connection.Server, connection.Accounts.Own);

    /// <summary>The highest stream id that the client has used.</summary>
    public uint LastStreamId { get; private set; }

    /// <inheritdoc cref="HeaderBlockReader.IncompleteStream"/>
    public uint IncompleteStream => _headers.IncompleteStream;

    /// <inheritdoc cref="HeaderBlockReader.Bytes"/>
    public int HeaderBytes => _headers.Bytes;

    /// <inheritdoc cref="HeaderBlockReader.Drop"/>
    public void DropHeaders() => _headers.Drop();

    /// <summary>Handles a HEADERS or CONTINUATION frame.</summary>
    public void ReceiveHeaders(in Http2Frame frame)
    {
        if (!_headers.TryComplete(frame, out ReadOnlySpan<byte> block))
        {
            return;
        }

        if (frame.StreamId > LastStreamId)
        {
            ReceiveHead(frame.StreamId, block);
        }
        else
        {
            ReceiveTrailers(frame.StreamId, block);
        }
    }

    public void ReceiveData(in Http2Frame frame)
    {
        int length = frame.Payload.Length;
        ReadOnlySpan<byte> piece = frame.WithoutPadding();
        bool isLast = frame.Has(FrameFlags.EndStream);
        if (frame.StreamId == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "data of no stream");
        }

        if (Spend(frame.StreamId, length) is not { } stream)
        {
            return;
        }

        if (stream.HasEnded || stream.ReceiveWindow < 0)
        {
            connection.Responses.Reject(stream, stream.HasEnded ? Http2Error.StreamClosed : Http2Error.FlowControl);
            return;
        }

        stream.HasEnded = isLast;
        Refill(stream, length - piece.Length);
        ReceiveBody(stream, piece, isLast);
    }

    public void ReceiveReset(in Http2Frame frame)
    {
        Http2Frame.RequireLength(frame.Payload.Length == 4);
        if (frame.StreamId == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "a reset of no stream");
        }

        Http2Stream? stream;
        lock (gate)
        {
            stream = streams.Cancel(frame.StreamId);
        }

        stream?.Abort();
    }

    /// <summary>Validates a priority frame. Its content is not used (RFC 9113 §5.3.2).</summary>
    public void ReceivePriority(in Http2Frame frame)
    {
        if (frame.StreamId == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "a priority of no stream");
        }

        if (frame.Payload.Length != Http2Frame.PriorityLength && Find(frame.StreamId) is { } stream)
        {
            connection.Responses.Reject(stream, Http2Error.FrameSize);
        }
    }

    /// <summary>Reopens the window of a stream by the number of bytes that were read. Any thread may call this.</summary>
    public void Refill(Http2Stream stream, int count)
    {
        if (count == 0)
        {
            return;
        }

        lock (gate)
        {
            if (!windows.Refill(stream, count))
            {
                return;
            }
        }

        sender.Send();
    }

    private void ReceiveHead(uint id, ReadOnlySpan<byte> block)
    {
        RequestHead head = _headers.DecodeHead(block);
        LastStreamId = id;
        if (!head.IsValid)
        {
            Refuse(id, Http2Error.Protocol);
        }
        else if (Open(id, head) is not { } stream)
        {
            Refuse(id, Http2Error.RefusedStream);
        }
        else
        {
            Begin(stream);
        }
    }

    private void Begin(Http2Stream stream)
    {
        stream.HasEnded = _headers.EndsStream;
        if (!TryCharge(stream))
        {
            RefuseForMemory(stream);
            return;
        }

        if (stream.Head.ExpectsContinue && !_headers.EndsStream)
        {
            const int Continue = 100;
            connection.Responses.SendFields(stream, Continue, [], isLast: false);
        }

        if (stream.Head.GrpcMethod is not { } method)
        {
            stream.Exchange = new AspNetRequestAdapter(stream, connection.Server.Handler);
            stream.Exchange.Start();
        }
        else if (method.IsStream)
        {
            method.Start(stream, default);
        }

        if (_headers.EndsStream)
        {
            ReceiveBody(stream, default, isLast: true);
        }
    }

    private bool TryCharge(Http2Stream stream)
    {
        (RequestHead head, MemoryBudget budget) = (stream.Head, stream.Account.Budget);

        // The budget assumes that calls cause twice their counted size in garbage. A long-lived stream causes little, so only
        // half of its size is charged.
        return head.IsLasting
            ? streams.TryCount(stream) && stream.TryCharge((connection.Server.StreamSize / 2) + head.Size, budget.StreamHeadroom)
            : stream.TryCharge((head.GrpcMethod is null ? ExchangeSize : CallSize) + head.Size, budget.CallHeadroom);
    }

    private static void RefuseForMemory(Http2Stream stream)
    {
        if (stream.Head.GrpcMethod is { } method)
        {
            method.RefuseForMemory(stream);
            return;
        }

        // Put the error message into a header, because a body might have to wait for the client, and would hold memory meanwhile.
        // The gRPC status 8 is RESOURCE_EXHAUSTED.
        const int TooManyRequests = 429;
        stream.End(TooManyRequests, [new("grpc-status", "8"), new("grpc-message", MemoryBudget.ShortageText)]);
    }

    /// <summary>Handles trailers, whose content is ignored. Also detects a second block of headers, which is an error.</summary>
    private void ReceiveTrailers(uint id, ReadOnlySpan<byte> block)
    {
        bool isValid = _headers.DecodeTrailers(block);
        if (Find(id) is not { } stream)
        {
            // Late trailers are harmless. But a new request under a spent id would wait forever if it were ignored.
            if (!isValid)
            {
                throw new Http2Exception(Http2Error.Protocol, "the stream is not open");
            }
        }
        else if (stream.HasEnded)
        {
            connection.Responses.Reject(stream, Http2Error.StreamClosed);
        }
        else if (!_headers.EndsStream || !isValid)
        {
            connection.Responses.Reject(stream, Http2Error.Protocol);
        }
        else
        {
            stream.HasEnded = true;
            ReceiveBody(stream, default, isLast: true);
        }
    }

    private void ReceiveBody(Http2Stream stream, ReadOnlySpan<byte> piece, bool isLast)
    {
        stream.Received += piece.Length;
        if (stream.Head.ContentLength is { } length && (stream.Received > length || (isLast && stream.Received != length)))
        {
            connection.Responses.Reject(stream, Http2Error.Protocol);
        }
        else if (stream.Exchange is { } exchange)
        {
            exchange.ReceiveBody(piece, isLast);
        }
        else
        {
            stream.Receive(stream.Head.GrpcMethod!, piece, isLast);
        }
    }

    /// <summary>Opens a stream. Returns null if the connection accepts no more streams.</summary>
    private Http2Stream? Open(uint id, RequestHead head)
    {
        // Create the stream without the lock, because its constructor finds the caller's account, which may verify a token.
        // Reading the two windows is safe here, because only this thread changes them.
        var stream = new Http2Stream(connection, id, head, scheduler.InitialWindow) { ReceiveWindow = windows.EnforcedWindow };
        lock (gate)
        {
            if (!streams.HasRoom)
            {
                return null;
            }

            streams.Add(stream);
            return stream;
        }
    }

    private Http2Stream? Find(uint id)
    {
        lock (gate)
        {
            return streams.Find(id);
        }
    }

    /// <summary>Subtracts received bytes from the windows. Returns their stream; null if it is not open.</summary>
    private Http2Stream? Spend(uint id, int count)
    {
        Http2Stream? stream;
        lock (gate)
        {
            stream = streams.Find(id);
            if (!windows.Spend(stream, count))
            {
                return stream;
            }
        }

        sender.Send();
        return stream;
    }

    /// <summary>Refuses a stream without opening it.</summary>
    private void Refuse(uint id, Http2Error error)
    {
        lock (gate)
        {
            writer.WriteReset(id, error);
        }

        sender.Send();
    }
}
