using System.Buffers.Binary;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using Google.Protobuf;

namespace Quorate.Bench;

/// <summary>
/// One HTTP/2 connection that carries calls of one gRPC method with next to no work of its own, so that the server is what is
/// measured: the headers go into the server's table once, as those of gRPC's clients do, and the replies' headers are not decoded
/// (RFC 9113, RFC 7541).
/// </summary>
public sealed class LeanConnection : IDisposable
{
    private const int FrameHeader = 9;
    private const int MaxFrame = 16_384;
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Reset = 3;
    private const byte Settings = 4;
    private const byte Ping = 6;
    private const byte GoAway = 7;
    private const byte WindowUpdate = 8;
    private const int FirstWindow = 65_535;
    private const byte EndStream = 1;
    private const byte Acknowledge = 1;
    private const byte EndHeaders = 4;

    private readonly Socket _socket;
    private readonly Stream _stream;
    private readonly byte[] _firstHeaders;

    /// <summary>Method and scheme, and the fields of the table.</summary>
    private readonly byte[] _laterHeaders;
    private readonly byte[] _input = new byte[256 * 1024];

    /// <summary>Bytes by which the windows of the connection (0) and of streaming calls are still to be reopened.</summary>
    private readonly Dictionary<uint, int> _receivedByStream = new() { [0] = 0 };
    private int _start;
    private int _end;
    private uint _nextStream = 1;
    private byte[] _output = new byte[64 * 1024];
    private int _queued;

    // Only Upload keeps to the server's windows.
    private long _connectionWindow = FirstWindow;
    private int _initialWindow = FirstWindow;
    private uint _upload;
    private long _uploadCredit;

    /// <param name="token">The token of a user, for all calls; null for none.</param>
    public LeanConnection(string host, int port, string method, string? token = null)
    {
        _socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        Patience = TimeSpan.FromHours(1);
        _socket.Connect(host, port);
        var plain = new NetworkStream(_socket);
        _stream = Tls.Current?.Secure(plain, host) ?? plain;
        _firstHeaders = EncodeHeaders(method, $"{host}:{port}", token);
        _laterHeaders = token is null ? [0x83, 0x86, 0xc1, 0xc0, 0xbf, 0xbe] : [0x83, 0x86, 0xc2, 0xc1, 0xc0, 0xbf, 0xbe];
        Queue("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        // SETTINGS: no push, and a window of 1 GiB for each stream; then the same for the connection.
        Queue([0, 0, 12, Settings, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 4, 0x3f, 0xff, 0xff, 0xff]);
        Queue([0, 0, 4, 8, 0, 0, 0, 0, 0, 0x3f, 0xff, 0x00, 0x00]);
        Flush();
    }

    /// <summary>How long the server may neither send nor receive before that is an <see cref="IOException"/>.</summary>
    public TimeSpan Patience
    {
        init => _socket.ReceiveTimeout = _socket.SendTimeout = (int)value.TotalMilliseconds;
    }

    /// <summary>
    /// Puts a call into the output; the reply is told by <see cref="Receive"/> under the number that this returns.
    /// </summary>
    public uint Call(ReadOnlySpan<byte> message)
    {
        uint stream = Begin();
        Send(stream, message, isLast: true);
        return stream;
    }

    /// <summary>Puts the begin of a streaming call into the output, which messages follow.</summary>
    public uint Open()
    {
        _receivedByStream[_nextStream] = 0;
        return Begin();
    }

    public void Send(uint stream, ReadOnlySpan<byte> message, bool isLast = false)
    {
        Span<byte> prefix = stackalloc byte[5], frame = stackalloc byte[FrameHeader];
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], message.Length);
        int first = Math.Min(message.Length, MaxFrame - prefix.Length);
        WriteFrameHeader(frame, prefix.Length + first, Data, isLast && first == message.Length ? EndStream : (byte)0, stream);
        Queue(frame);
        Queue(prefix);
        Queue(message[..first]);
        for (message = message[first..]; message.Length > 0; message = message[first..])
        {
            first = Math.Min(message.Length, MaxFrame);
            WriteFrameHeader(frame, first, Data, isLast && first == message.Length ? EndStream : (byte)0, stream);
            Queue(frame);
            Queue(message[..first]);
        }
    }

    /// <summary>
    /// Puts a call into the output as the server's flow control allows, which large or very many requests need. While it waits,
    /// it receives. A connection that uses it must send in no other way.
    /// </summary>
    /// <param name="framed">The message after its prefix of five bytes.</param>
    public void Upload(ReadOnlySpan<byte> framed, DataReceived received, Action<uint> ended)
    {
        Span<byte> frame = stackalloc byte[FrameHeader];
        (_upload, _uploadCredit) = (Begin(), 0);
        while (_upload != 0 && framed.Length > 0)
        {
            long window = Math.Min(_connectionWindow, _initialWindow + _uploadCredit);
            int count = (int)Math.Min(Math.Min(framed.Length, MaxFrame), window);
            if (count <= 0)
            {
                Flush();
                Receive(received, ended);
                continue;
            }

            WriteFrameHeader(frame, count, Data, count == framed.Length ? EndStream : (byte)0, _upload);
            Queue(frame);
            Queue(framed[..count]);
            framed = framed[count..];
            _connectionWindow -= count;
            _uploadCredit -= count;
        }
    }

    public void Flush()
    {
        if (_queued > 0)
        {
            _stream.Write(_output.AsSpan(0, _queued));
            _queued = 0;
        }
    }

    /// <summary>Makes one call and waits for its end. Returns the number of bytes of the response.</summary>
    public long Ask(IMessage request, DataReceived? received = null)
    {
        long bytes = 0;
        Send(Open(), request.ToByteArray(), isLast: true);
        for (bool hasEnded = false; !hasEnded;)
        {
            Flush();
            Receive((stream, data) =>
            {
                bytes += data.Length;
                received?.Invoke(stream, data);
            }, _ => hasEnded = true);
        }

        return bytes;
    }

    /// <summary>Waits for input, but not longer than this. Returns whether <see cref="Receive"/> has something to read.</summary>
    public bool Wait(TimeSpan atMost) => _socket.Poll(atMost > TimeSpan.Zero ? atMost : TimeSpan.Zero, SelectMode.SelectRead);

    /// <summary>Waits for input, and tells what came for each stream and which have ended.</summary>
    public void Receive(DataReceived received, Action<uint> ended)
    {
        Fill();
        while (_end - _start >= FrameHeader)
        {
            ReadOnlySpan<byte> frame = _input.AsSpan(_start, _end - _start);
            int length = (frame[0] << 16) | (frame[1] << 8) | frame[2];
            if (frame.Length < FrameHeader + length)
            {
                break;
            }

            byte type = frame[3], flags = frame[4];
            uint stream = BinaryPrimitives.ReadUInt32BigEndian(frame[5..]) & int.MaxValue;
            ReadOnlySpan<byte> payload = frame.Slice(FrameHeader, length);
            switch (type)
            {
                case Data:
                    received(stream, payload);
                    Refill(0, length);
                    Refill(stream, length);
                    break;
                case Headers when (flags & EndStream) != 0:
                case Reset when BinaryPrimitives.ReadInt32BigEndian(payload) != 0:
                    _upload = stream == _upload ? 0 : _upload;
                    ended(stream);
                    break;
                case WindowUpdate when stream == 0:
                    _connectionWindow += BinaryPrimitives.ReadInt32BigEndian(payload);
                    break;
                case WindowUpdate when stream == _upload:
                    _uploadCredit += BinaryPrimitives.ReadInt32BigEndian(payload);
                    break;
                case Settings when (flags & Acknowledge) == 0:
                    ReadSettings(payload);
                    Queue([0, 0, 0, Settings, Acknowledge, 0, 0, 0, 0]);
                    break;
                case Ping when (flags & Acknowledge) == 0:
                    Queue([0, 0, 8, Ping, Acknowledge, 0, 0, 0, 0]);
                    Queue(payload);
                    break;
                case GoAway:
                    throw new IOException($"the server ended the connection: {Encoding.UTF8.GetString(payload[8..])}");
            }

            _start += FrameHeader + length;
        }
    }

    public void Dispose() => _socket.Dispose();

    private uint Begin()
    {
        uint stream = _nextStream;
        _nextStream += 2;
        ReadOnlySpan<byte> headers = stream == 1 ? _firstHeaders : _laterHeaders;
        Span<byte> frame = stackalloc byte[FrameHeader];
        WriteFrameHeader(frame, headers.Length, Headers, EndHeaders, stream);
        Queue(frame);
        Queue(headers);
        return stream;
    }

    private void ReadSettings(ReadOnlySpan<byte> settings)
    {
        const int Length = 6, InitialWindowSize = 4;
        for (; settings.Length >= Length; settings = settings[Length..])
        {
            if (BinaryPrimitives.ReadUInt16BigEndian(settings) == InitialWindowSize)
            {
                _initialWindow = BinaryPrimitives.ReadInt32BigEndian(settings[2..]);
            }
        }
    }

    private void Fill()
    {
        if (_start > 0)
        {
            _input.AsSpan(_start, _end - _start).CopyTo(_input);
            _end -= _start;
            _start = 0;
        }

        int count = _stream.Read(_input.AsSpan(_end));
        if (count == 0)
        {
            throw new IOException("the server closed the connection");
        }

        _end += count;
    }

    private void Refill(uint stream, int length)
    {
        const int Batch = 1 << 20;
        ref int received = ref CollectionsMarshal.GetValueRefOrNullRef(_receivedByStream, stream);
        if (!Unsafe.IsNullRef(ref received) && (received += length) >= Batch)
        {
            Span<byte> frame = stackalloc byte[FrameHeader + 4];
            WriteFrameHeader(frame, 4, WindowUpdate, 0, stream);
            BinaryPrimitives.WriteInt32BigEndian(frame[FrameHeader..], received);
            Queue(frame);
            received = 0;
        }
    }

    private void Queue(ReadOnlySpan<byte> bytes)
    {
        if (_queued + bytes.Length > _output.Length)
        {
            Array.Resize(ref _output, Math.Max(_output.Length * 2, _queued + bytes.Length));
        }

        bytes.CopyTo(_output.AsSpan(_queued));
        _queued += bytes.Length;
    }

    private static void WriteFrameHeader(Span<byte> frame, int length, byte type, byte flags, uint stream)
    {
        frame[0] = (byte)(length >> 16);
        frame[1] = (byte)(length >> 8);
        frame[2] = (byte)length;
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteUInt32BigEndian(frame[5..], stream);
    }

    private static byte[] EncodeHeaders(string path, string authority, string? token)
    {
        const byte Added = 0x40, PathName = 4, AuthorityName = 1, ContentTypeName = 31;
        var block = new List<byte> { 0x83, 0x86, Added | PathName };
        Text(block, path);
        block.Add(Added | AuthorityName);
        Text(block, authority);
        block.Add(Added | ContentTypeName);
        Text(block, "application/grpc");
        block.Add(Added);
        Text(block, "te");
        Text(block, "trailers");
        if (token is not null)
        {
            block.Add(Added);
            Text(block, "token");
            Text(block, token);
        }

        return [.. block];
    }

    private static void Text(List<byte> block, string text)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(text.Length, 126);
        block.Add((byte)text.Length);
        block.AddRange(Encoding.ASCII.GetBytes(text));
    }
}
