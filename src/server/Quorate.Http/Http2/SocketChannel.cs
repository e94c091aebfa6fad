using System.Net.Sockets;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>The byte stream of a connection that uses its socket directly.</summary>
/// <param name="socket">It must not block.</param>
internal sealed class SocketChannel(Socket socket) : IByteChannel
{
    public ValueTask<int> ReceiveAsync(Memory<byte> buffer) => socket.ReceiveAsync(buffer, SocketFlags.None);

    public ValueTask SendAsync(ReadOnlyMemory<byte> bytes)
    {
        int sent = socket.Send(bytes.Span, SocketFlags.None, out SocketError error);
        if (error is not (SocketError.Success or SocketError.WouldBlock))
        {
            throw new SocketException((int)error);
        }

        return sent == bytes.Length ? default : socket.SendAllAsync(bytes[Math.Max(sent, 0)..], CancellationToken.None);
    }

    public ValueTask EndSendingAsync()
    {
        socket.Shutdown(SocketShutdown.Send);
        return default;
    }
}
