using System.Buffers.Binary;
using Google.Protobuf;
using Quorate.Http.Http2;

namespace Quorate.Server.Tests.Api.Http2;

/// <summary>An HTTP/2 client that sends raw frames, so that tests can do what client libraries never do.</summary>
internal sealed class FrameClient : IDisposable
{
    private readonly Stream _stream;
    private readonly HpackDecoder _decoder = new();

    public FrameClient(Stream stream, params (ushort Key, uint Value)[] settings)
    {
        _stream = stream;
        _stream.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        Send(FrameType.Settings, FrameFlags.None, 0, [.. settings.SelectMany(pair =>
            Bytes(pair.Key)[2..].Concat(Bytes(pair.Value)))]);
    }

    public void Send(FrameType type, FrameFlags flags, uint stream, params byte[] payload) =>
        _stream.Write([.. Bytes((uint)payload.Length)[1..], (byte)type, (byte)flags, .. Bytes(stream), .. payload]);

    /// <summary>Sends a gRPC request.</summary>
    /// <param name="metadata">Extra headers. Each character is sent as one byte (Latin-1).</param>
    public void Call(uint stream, string path, IMessage request, params (string Name, string Value)[] metadata) =>
        Call(stream, "application/grpc", path, request, metadata);

    public void Call(uint stream, string contentType, string path, IMessage request,
        params (string Name, string Value)[] metadata)
    {
        byte[] Text(string text) => [(byte)text.Length, .. System.Text.Encoding.Latin1.GetBytes(text)];
        Send(FrameType.Headers, FrameFlags.EndHeaders, stream,
        [
            0x83, 0x86, 0x04, .. Text(path), 0x0f, 0x10, .. Text(contentType),
            .. metadata.SelectMany(pair => (byte[])[0, .. Text(pair.Name), .. Text(pair.Value)]),
        ]);
        byte[] message = request.ToByteArray();
        Send(FrameType.Data, FrameFlags.EndStream, stream, [0, .. Bytes((uint)message.Length), .. message]);
    }

    /// <summary>Reads the next frame, skipping SETTINGS and WINDOW_UPDATE.</summary>
    public (FrameType Type, FrameFlags Flags, uint Stream, byte[] Payload) Read()
    {
        while (true)
        {
            byte[] head = new byte[9];
            _stream.ReadExactly(head);
            byte[] payload = new byte[(head[0] << 16) | (head[1] << 8) | head[2]];
            _stream.ReadExactly(payload);
            if ((FrameType)head[3] is not (FrameType.Settings or FrameType.WindowUpdate))
            {
                return ((FrameType)head[3], (FrameFlags)head[4], BinaryPrimitives.ReadUInt32BigEndian(head.AsSpan(5)), payload);
            }
        }
    }

    /// <summary>Reads up to the next HEADERS frame. Returns the number of DATA bytes before it, and its header fields.</summary>
    public (int Data, string Fields) ReadToFields()
    {
        int data = 0;
        while (true)
        {
            (FrameType type, _, _, byte[] payload) = Read();
            if (type == FrameType.Headers)
            {
                List<HeaderField> fields = [];
                _decoder.Decode(payload, fields);
                return (data, string.Join(", ", fields.Select(field => $"{field.Name}: {field.Value}")));
            }

            Assert.True(type is FrameType.Data or FrameType.Ping, $"unexpected frame {type}");
            data += type == FrameType.Data ? payload.Length : 0;
        }
    }

    public void Dispose() => _stream.Dispose();

    public static byte[] Bytes(uint value)
    {
        byte[] bytes = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, value);
        return bytes;
    }
}
