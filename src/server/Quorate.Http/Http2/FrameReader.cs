using System.Runtime.CompilerServices;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>Receives the bytes of a connection and divides them into frames. Only the reading thread uses it.</summary>
/// <param name="share">
/// The bytes that this connection may keep for its input buffer, within fixed bounds. See <see cref="Http2Server.NextShare"/>.
/// </param>
internal sealed class FrameReader(IByteChannel channel, KeepAliveTimer keepAlive, long share)
{
    /// <summary>
    /// The initial size of the input buffer in bytes. It is enough for a client that only watches and renews leases. Every
    /// connection has at least this buffer, so it is small.
    /// </summary>
    private const int FirstInput = 512;

    /// <summary>
    /// The size in bytes to which the input buffer grows once a read has filled it. It grows further only for a larger frame.
    /// </summary>
    private const int BusyInput = 4096;

    /// <summary>
    /// After this many frames without waiting, the connection queues behind the other work of the thread pool. Otherwise a client
    /// that never stops sending would keep a thread for itself.
    /// </summary>
    private const int FramesPerTurn = 160;

    /// <summary>A large frame counts as one more frame for each this many bytes.</summary>
    private const int BytesPerFrame = 2048;

    private readonly int _maxInput = (int)Math.Clamp(share, Http2Frame.HeaderLength + Http2Frame.MaxPayload, 64 * 1024);
    private readonly long _maxKept = Math.Max(share, FirstInput);
    private byte[] _input = new byte[FirstInput];
    private int _start;
    private int _end;
    private int _framesInTurn;

    /// <summary>Whether the connection must yield its thread before it processes another frame.</summary>
    public bool IsTurnOver => _framesInTurn >= FramesPerTurn;

    /// <summary>The bytes by which the input buffer has grown.</summary>
    public int ExtraBytes => _input.Length - FirstInput;

    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public void BeginTurn() => _framesInTurn = 0;

    /// <summary>
    /// Replaces an empty buffer that exceeds the connection's share. The next read holds the buffer for as long as the client is
    /// silent, so it could not be freed later.
    /// </summary>
    public void TrimIfCrowded(ExtraConnectionMemory memory)
    {
        if (_start == _end && _input.Length > _maxKept && memory.IsCrowded)
        {
            (_input, _start, _end) = (new byte[FirstInput], 0, 0);
        }
    }

    /// <summary>Receives and skips the connection preface. Returns false if the client disconnects first.</summary>
    /// <exception cref="Http2Exception">The bytes differ from the preface (RFC 9113 §3.4).</exception>
    public async ValueTask<bool> ReceivePrefaceAsync()
    {
        while (!HasPreface())
        {
            if (!await ReceiveAsync().ConfigureAwait(false))
            {
                return false;
            }
        }

        _start = Preface.Length;
        return true;
    }

    /// <summary>Receives more bytes. Returns false if the client has closed the connection.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> ReceiveAsync()
    {
        if (_end == _input.Length && _end < BusyInput)
        {
            Array.Resize(ref _input, BusyInput);
        }

        if (_start > 0)
        {
            _input.AsSpan(_start, _end - _start).CopyTo(_input);
            _end -= _start;
            _start = 0;
        }

        if (_end == _input.Length)
        {
            Array.Resize(ref _input, Math.Min(_input.Length * 5, _maxInput));
        }

        ValueTask<int> receiving = channel.ReceiveAsync(_input.AsMemory(_end));
        _framesInTurn = receiving.IsCompleted ? _framesInTurn : 0;
        int count = await receiving.ConfigureAwait(false);
        _end += count;
        keepAlive.RecordActivity();
        return count > 0;
    }

    /// <summary>Receives bytes and discards them. Returns their number; 0 at the end. No frame can be read afterwards.</summary>
    public ValueTask<int> DiscardAsync() => channel.ReceiveAsync(_input);

    /// <summary>Returns the next frame without consuming it; false if it has not arrived completely.</summary>
    /// <exception cref="Http2Exception">The frame is too large.</exception>
    public bool TryPeek(out Http2Frame frame)
    {
        frame = default;
        if (_end - _start < Http2Frame.HeaderLength)
        {
            return false;
        }

        ReadOnlySpan<byte> bytes = _input.AsSpan(_start, _end - _start);
        int length = (bytes[0] << 16) | (bytes[1] << 8) | bytes[2];
        if (length > Http2Frame.MaxPayload)
        {
            throw new Http2Exception(Http2Error.FrameSize, "the frame is too large");
        }

        if (bytes.Length < Http2Frame.HeaderLength + length)
        {
            return false;
        }

        uint streamId = Http2Frame.ReadUInt31(bytes[5..]);
        frame = new Http2Frame((FrameType)bytes[3], (FrameFlags)bytes[4], streamId, bytes.Slice(Http2Frame.HeaderLength, length));
        return true;
    }

    /// <summary>Consumes the frame that <see cref="TryPeek"/> has returned.</summary>
    public void Consume(in Http2Frame frame)
    {
        _start += Http2Frame.HeaderLength + frame.Payload.Length;
        _framesInTurn += 1 + (frame.Payload.Length / BytesPerFrame);
    }

    private bool HasPreface()
    {
        int known = Math.Min(_end, Preface.Length);
        return _input.AsSpan(0, known).SequenceEqual(Preface[..known])
            ? known == Preface.Length
            : throw new Http2Exception(Http2Error.Protocol, "the connection preface is wrong");
    }
}
