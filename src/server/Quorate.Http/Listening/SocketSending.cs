using System.Net.Sockets;

namespace Quorate.Http.Listening;

internal static class SocketSending
{
    /// <summary>Sends all bytes, and leaves no reference to them in the socket.</summary>
    public static async ValueTask SendAllAsync(this Socket socket, ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        while (!bytes.IsEmpty)
        {
            bytes = bytes[await socket.SendAsync(bytes, cancellation).ConfigureAwait(false)..];
        }

        // A socket refers to the buffer of its last asynchronous send. Each idle connection would keep one alive.
        await socket.SendAsync(ReadOnlyMemory<byte>.Empty, cancellation).ConfigureAwait(false);
    }
}
