using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Quorate.Http.Http2;

/// <summary>Receiving of requests: header blocks, bodies, and violations of the protocol (RFC 9113 §5.1, §8.1).</summary>
internal sealed partial class Http2Connection
{
    /// <summary>
    /// The maximum size of a header block in bytes, over all its frames. A block may exceed the limit for header fields but must
    /// still be decoded, because it can change the connection's table.
    /// </summary>
    private const int MaxBlock = 1 << 20;

    private readonly HpackDecoder _decoder = new();
    private readonly ClosedStreams _closed = new();
    private readonly List<HeaderField> _fields = [];
    private List<byte> _block = [];
    private byte[] _lastBlock = [];
    private RequestHead? _lastHead;
    private uint _lastStream;
    private uint _blockOf;
    private bool _blockEndsStream;
    private bool _blockIsWrong;

    private void ReceiveHeaders(FrameFlags flags, uint stream, ReadOnlySpan<byte> payload)
    {
        const int PriorityLength = 5;
        payload = WithoutPadding(flags, payload);
        _blockIsWrong = false;
        if ((flags & FrameFlags.Priority) != 0)
        {
            RequireLength(payload.Length >= PriorityLength);
            _blockIsWrong = DependencyOf(payload) == stream;
            payload = payload[PriorityLength..];
        }

        if (stream % 2 == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "that stream is not for clients");
        }

        _blockEndsStream = (flags & FrameFlags.EndStream) != 0;
        if ((flags & FrameFlags.EndHeaders) != 0)
        {
            ReceiveBlock(stream, payload);
            return;
        }

        _blockOf = stream;
        AddToBlock(payload, isLast: false);
    }

    private void AddToBlock(ReadOnlySpan<byte> piece, bool isLast)
    {
        if (_block.Count + piece.Length > MaxBlock)
        {
            throw new Http2Exception(Http2Error.EnhanceYourCalm, "the header block is too large");
        }

        _block.AddRange(piece);
        if (isLast)
        {
            uint stream = _blockOf;
            _blockOf = 0;
            ReceiveBlock(stream, CollectionsMarshal.AsSpan(_block));
            _block = [];
        }
    }

    private void ReceiveBlock(uint id, ReadOnlySpan<byte> block)
    {
        if (id <= _lastStream)
        {
            ReceiveTrailers(id, block);
            return;
        }

        RequestHead head = Decode(block);
        _closed.Skip(_lastStream, id);
        _lastStream = id;
        if (!head.IsValid || _blockIsWrong)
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
        stream.HasEnded = _blockEndsStream;
        if (stream.Head.ExpectsContinue && !_blockEndsStream)
        {
            const int Continue = 100;
            SendFields(stream, Continue, [], isLast: false);
        }

        if (stream.Head.Direct is not { } method)
        {
            stream.Exchange = new HttpExchange(stream, _server.Handler);
            BeginWork(stream);
            stream.Exchange.Start();
        }
        else if (method.IsStream)
        {
            BeginWork(stream);
            method.Start(stream, default);
        }

        if (_blockEndsStream)
        {
            ReceiveBody(stream, default, isLast: true);
        }
    }

    /// <summary>Handles trailers, whose content is ignored. Also detects a second block of headers, which is an error.</summary>
    private void ReceiveTrailers(uint id, ReadOnlySpan<byte> block)
    {
        _fields.Clear();
        long version = _decoder.Version;
        bool fits = _decoder.Decode(block, _fields);
        if (_decoder.Version != version)
        {
            _lastHead = null;
        }

        if (Find(id) is not { } stream)
        {
            CheckLate(id, _blockEndsStream);
        }
        else if (stream.HasEnded)
        {
            Reject(stream, Http2Error.StreamClosed);
        }
        else if (!_blockEndsStream || !fits || _fields.Any(field => field.Name.StartsWith(':') || !RequestHead.IsRegular(field)))
        {
            Reject(stream, Http2Error.Protocol);
        }
        else
        {
            stream.HasEnded = true;
            ReceiveBody(stream, default, isLast: true);
        }
    }

    /// <summary>
    /// Decodes the headers of a request. Calls of a client usually begin with the same bytes. As long as the table has not
    /// changed, the previous result is reused.
    /// </summary>
    private RequestHead Decode(ReadOnlySpan<byte> block)
    {
        if (_lastHead is not null && block.SequenceEqual(_lastBlock))
        {
            return _lastHead;
        }

        _fields.Clear();
        long version = _decoder.Version;
        bool fits = _decoder.Decode(block, _fields);
        var head = new RequestHead(_fields, isTooLarge: !fits);
        head.Direct = head.IsValid ? _server.FindDirect(head) : null;
        bool isRepeatable = _decoder.Version == version && fits;
        _lastHead = isRepeatable ? head : null;
        _lastBlock = isRepeatable ? block.ToArray() : [];
        return head;
    }

    private void ReceiveData(FrameFlags flags, uint id, ReadOnlySpan<byte> payload)
    {
        int length = payload.Length;
        ReadOnlySpan<byte> piece = WithoutPadding(flags, payload);
        bool isLast = (flags & FrameFlags.EndStream) != 0;
        if (id == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "data of no stream");
        }

        if (Spend(id, length) is not { } stream)
        {
            CheckLate(id, isLast);
            Refill(null, length);
            return;
        }

        if (stream.HasEnded)
        {
            Reject(stream, Http2Error.StreamClosed);
            return;
        }

        stream.HasEnded = isLast;
        Refill(stream, length - piece.Length);
        ReceiveBody(stream, piece, isLast);
    }

    private void ReceiveBody(Http2Stream stream, ReadOnlySpan<byte> piece, bool isLast)
    {
        stream.Received += piece.Length;
        if (stream.Head.ContentLength is { } length && (stream.Received > length || (isLast && stream.Received != length)))
        {
            Reject(stream, Http2Error.Protocol);
        }
        else if (stream.Exchange is { } exchange)
        {
            exchange.ReceiveBody(piece, isLast);
        }
        else
        {
            stream.Receive(stream.Head.Direct!, piece, isLast);
        }
    }

    /// <summary>
    /// Handles a frame for a stream that is not open. Either the client sent it before it knew that the stream was closed, or it
    /// violates the protocol; then this throws (RFC 9113 §5.1).
    /// </summary>
    private void CheckLate(uint id, bool endsStream)
    {
        if (IsIdle(id) || _closed.WasSkipped(id))
        {
            throw new Http2Exception(Http2Error.Protocol, "the stream is not open");
        }

        if (!_closed.MayContinue(id))
        {
            throw new Http2Exception(Http2Error.StreamClosed, "the stream has ended");
        }

        if (endsStream)
        {
            _closed.End(id);
        }
    }

    private bool IsIdle(uint id) => id > _lastStream || id % 2 == 0;

    /// <summary>Resets a stream because the client violated the protocol, and cancels its call.</summary>
    private void Reject(Http2Stream stream, Http2Error error)
    {
        Reset(stream, error);
        stream.Abort();
    }

    /// <summary>Refuses a stream without opening it.</summary>
    private void Refuse(uint id, Http2Error error)
    {
        lock (_gate)
        {
            AddReset(id, error);
            if (!_blockEndsStream)
            {
                _closed.Add(id);
            }
        }

        Send();
    }

    /// <summary>Validates a priority frame. Its content is not used (RFC 9113 §5.3.2).</summary>
    private void CheckPriority(uint id, ReadOnlySpan<byte> payload)
    {
        const int Length = 5;
        if (id == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "a priority of no stream");
        }

        Http2Error error = payload.Length != Length ? Http2Error.FrameSize : DependencyOf(payload) == id ? Http2Error.Protocol
            : Http2Error.None;
        if (error == Http2Error.None)
        {
            return;
        }

        if (Find(id) is not { } stream)
        {
            // There is no stream to reset, so the error ends the connection.
            throw new Http2Exception(error, "the priority is wrong");
        }

        Reject(stream, error);
    }

    private static uint DependencyOf(ReadOnlySpan<byte> payload) => BinaryPrimitives.ReadUInt32BigEndian(payload) & int.MaxValue;

    private static ReadOnlySpan<byte> WithoutPadding(FrameFlags flags, ReadOnlySpan<byte> payload)
    {
        if ((flags & FrameFlags.Padded) == 0)
        {
            return payload;
        }

        RequireLength(payload.Length > 0);
        return payload.Length > payload[0] ? payload[1..^payload[0]]
            : throw new Http2Exception(Http2Error.Protocol, "the padding is longer than the frame");
    }
}
