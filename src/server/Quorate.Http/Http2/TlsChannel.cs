using System.Net.Security;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>The byte stream of a TLS connection. It bypasses Kestrel's pipes above TLS, which would copy every byte.</summary>
/// <param name="output">The writer to the socket, which receives the encrypted bytes from <paramref name="tls"/>.</param>
internal sealed class TlsChannel(SslStream tls, DirectSocketWriter output) : IByteChannel
{
    /// <summary>An upper bound of the bytes that the headers and authentication tags of TLS records add to one send.</summary>
    private const int RecordOverhead = 512;

    /// <summary>
    /// The most bytes that are encrypted in one send. This bounds the encrypted copy that waits for a slow client.
    /// </summary>
    private const int MaxSend = (64 * 1024) - RecordOverhead;

    public ValueTask<int> ReceiveAsync(Memory<byte> buffer) => tls.ReadAsync(buffer);

    public async ValueTask SendAsync(ReadOnlyMemory<byte> bytes)
    {
        for (int count; !bytes.IsEmpty; bytes = bytes[count..])
        {
            count = Math.Min(bytes.Length, MaxSend);
            output.Reserve(count + RecordOverhead);
            output.IsCorked = true;
            await tls.WriteAsync(bytes[..count]).ConfigureAwait(false);
            output.IsCorked = false;
            if ((await output.FlushAsync().ConfigureAwait(false)).IsCompleted)
            {
                throw new IOException("the client has gone");
            }
        }
    }

    /// <summary>Does nothing: all data is in the socket already, and Kestrel closes the socket with the connection.</summary>
    public ValueTask EndSendingAsync() => default;
}
