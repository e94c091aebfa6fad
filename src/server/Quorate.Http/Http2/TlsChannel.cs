using System.Net.Security;
using Quorate.Http.Listening;

namespace Quorate.Http.Http2;

/// <summary>The byte stream of a TLS connection. It bypasses Kestrel's pipes above TLS, which would copy every byte.</summary>
/// <param name="output">What lies below <paramref name="tls"/>.</param>
internal sealed class TlsChannel(SslStream tls, DirectOutput output) : IByteChannel
{
    /// <summary>More than the headers and tags of the records in one send, in bytes.</summary>
    private const int RecordOverhead = 512;

    /// <summary>In bytes. This bounds the encrypted copy that waits for a slow client.</summary>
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

    /// <summary>Everything is in the socket already, and Kestrel closes that with the connection.</summary>
    public ValueTask EndSendingAsync() => default;
}
