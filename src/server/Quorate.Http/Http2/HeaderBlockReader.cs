using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>
/// Assembles header blocks from HEADERS and CONTINUATION frames, and decodes them (RFC 9113 §4.3). Only the reading thread uses
/// it.
/// </summary>
internal sealed class HeaderBlockReader(Http2Server server, Account account)
{
    /// <summary>
    /// The maximum size of a header block in bytes, over all its frames. A block may exceed the limit for header fields but must
    /// still be decoded, because it can change the connection's HPACK table, on which later blocks depend.
    /// </summary>
    private const int MaxBlock = 1 << 20;

    private readonly HpackDecoder _decoder = new();
    private readonly List<HeaderField> _fields = [];
    private BudgetedBuffer? _pieces;
    private byte[] _lastBlock = [];
    private RequestHead? _lastHead;

    /// <summary>The approximate memory that is kept between header blocks, in bytes.</summary>
    public int Bytes => _decoder.Bytes + (_fields.Capacity * IntPtr.Size) + _lastBlock.Length + (_lastHead?.Size ?? 0);

    /// <summary>The stream whose block awaits a CONTINUATION frame; 0 if there is none.</summary>
    public uint IncompleteStream { get; private set; }

    /// <summary>Whether the current block is the end of its request.</summary>
    public bool EndsStream { get; private set; }

    /// <summary>Adds a HEADERS or CONTINUATION frame. Returns true, and the block, if the frame completes the block.</summary>
    /// <exception cref="Http2Exception">The frame is malformed, or the block is too large.</exception>
    public bool TryComplete(in Http2Frame frame, out ReadOnlySpan<byte> block)
    {
        ReadOnlySpan<byte> piece = frame.Type == FrameType.Headers ? Begin(frame) : frame.Payload;
        bool isLast = frame.Has(FrameFlags.EndHeaders);
        if (isLast && IncompleteStream == 0)
        {
            // The usual case: the block is in one frame, so it need not be copied.
            block = piece;
            return true;
        }

        _pieces ??= new BudgetedBuffer(account, lost: () => { });
        if (_pieces.Length + piece.Length > MaxBlock || !_pieces.TryAppend(piece))
        {
            throw new Http2Exception(Http2Error.EnhanceYourCalm, "the header block is too large");
        }

        if (!isLast)
        {
            IncompleteStream = frame.StreamId;
            block = default;
            return false;
        }

        IncompleteStream = 0;
        block = _pieces.Take() ?? throw new Http2Exception(Http2Error.EnhanceYourCalm, "the header block is too large");
        _pieces = null;
        return true;
    }

    /// <summary>Frees an incomplete header block, because the connection has ended.</summary>
    public void Drop() => _pieces?.Dispose();

    /// <summary>
    /// Decodes the headers of a request. Successive calls of a client usually have identical header blocks, so the previous
    /// result is reused if the block is the same and the HPACK table has not changed.
    /// </summary>
    public RequestHead DecodeHead(ReadOnlySpan<byte> block)
    {
        if (_lastHead is not null && block.SequenceEqual(_lastBlock))
        {
            return _lastHead;
        }

        long version = _decoder.Version;
        bool fits = _decoder.Decode(block, _fields);
        var head = new RequestHead(_fields, isTooLarge: !fits);
        _fields.Clear();
        head.GrpcMethod = head.IsValid ? server.FindGrpcMethod(head) : null;
        bool isRepeatable = _decoder.Version == version && fits && block.Length <= Http2Frame.MaxPayload;
        _lastHead = isRepeatable ? head : null;
        _lastBlock = isRepeatable ? block.ToArray() : [];
        return head;
    }

    /// <summary>Decodes trailers, whose content is ignored. Returns false if they are too large or not allowed.</summary>
    public bool DecodeTrailers(ReadOnlySpan<byte> block)
    {
        long version = _decoder.Version;
        bool fits = _decoder.Decode(block, _fields);
        if (_decoder.Version != version)
        {
            _lastHead = null;
        }

        bool areRegular = _fields.TrueForAll(field => field.IsRegular);
        _fields.Clear();
        return fits && areRegular;
    }

    /// <summary>Starts a block. Returns the part of the HEADERS frame that belongs to it.</summary>
    private ReadOnlySpan<byte> Begin(in Http2Frame frame)
    {
        ReadOnlySpan<byte> piece = frame.WithoutPadding();
        if (frame.Has(FrameFlags.Priority))
        {
            Http2Frame.RequireLength(piece.Length >= Http2Frame.PriorityLength);
            piece = piece[Http2Frame.PriorityLength..];
        }

        if (frame.StreamId % 2 == 0)
        {
            throw new Http2Exception(Http2Error.Protocol, "that stream is not for clients");
        }

        EndsStream = frame.Has(FrameFlags.EndStream);
        return piece;
    }
}
