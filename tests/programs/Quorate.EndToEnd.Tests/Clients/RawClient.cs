using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>
/// A client that writes raw HTTP/2 frames and reads only on demand, so that it can misbehave as no library would.
/// </summary>
internal sealed class RawClient : IDisposable
{
    private const byte Data = 0;
    private const byte Headers = 1;
    private const byte Reset = 3;
    private const byte Settings = 4;
    private const byte WindowUpdate = 8;
    private const byte EndStream = 1;
    private const byte EndHeaders = 4;

    private readonly Socket _socket = new(SocketType.Stream, ProtocolType.Tcp);
    private readonly MemoryStream _waiting = new();

    /// <param name="window">The initial flow-control window of each stream, in bytes.</param>
    public RawClient(ClusterMember member, uint window = 65_535)
    {
        _socket.Connect(IPAddress.Parse(member.Host.Address), 2379);
        _waiting.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        Add(Settings, 0, 0, [0, 4, .. Number(window)]);
        Add(WindowUpdate, 0, 0, Number(int.MaxValue - 65_535));
    }

    /// <summary>Queues a request, which <see cref="SendAsync"/> sends.</summary>
    public void Call(uint stream, string path, IMessage request)
    {
        AddHead(stream, path);
        byte[] message = request.ToByteArray();
        Add(Data, EndStream, stream, [0, .. Number((uint)message.Length), .. message]);
    }

    /// <summary>Queues the start of a request whose body is never completed.</summary>
    public void Begin(uint stream, string path, uint announced)
    {
        AddHead(stream, path);
        Add(Data, 0, stream, [0, .. Number(announced), .. new byte[11]]);
    }

    /// <summary>Queues a RST_STREAM frame that cancels a request.</summary>
    public void Cancel(uint stream) => Add(Reset, 0, stream, Number(8));

    /// <summary>Sends the queued frames. Returns false if the connection was closed or the operation was canceled.</summary>
    public async Task<bool> SendAsync(CancellationToken cancellation)
    {
        try
        {
            ReadOnlyMemory<byte> left = _waiting.ToArray();
            _waiting.SetLength(0);
            while (left.Length > 0)
            {
                left = left[await _socket.SendAsync(left, SocketFlags.None, cancellation)..];
            }

            return true;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Reads and discards data until the connection closes or the operation is canceled.</summary>
    public async Task DrainAsync(CancellationToken cancellation)
    {
        byte[] buffer = new byte[64 * 1024];
        try
        {
            while (await _socket.ReceiveAsync(buffer, SocketFlags.None, cancellation) > 0)
            {
            }
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            // The server closed the connection, or the test canceled the read. Both are expected.
        }
    }

    public void Dispose()
    {
        _socket.Dispose();
        _waiting.Dispose();
    }

    private void AddHead(uint stream, string path) => Add(Headers, EndHeaders, stream,
        [0x83, 0x86, 0x04, (byte)path.Length, .. Encoding.ASCII.GetBytes(path), 0x0f, 0x10, 16, .. "application/grpc"u8]);

    private void Add(byte type, byte flags, uint stream, byte[] payload) =>
        _waiting.Write([.. Number((uint)payload.Length)[1..], type, flags, .. Number(stream), .. payload]);

    private static byte[] Number(uint value)
    {
        byte[] bytes = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, value);
        return bytes;
    }
}
