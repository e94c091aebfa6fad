namespace Quorate.Http.Http2;

/// <summary>The byte stream of a connection. One thread may receive while another one sends.</summary>
internal interface IByteChannel
{
    /// <summary>Receives some bytes. Returns their number; 0 at the end.</summary>
    ValueTask<int> ReceiveAsync(Memory<byte> buffer);

    /// <summary>Sends all bytes. When the task completes, the caller may reuse the memory.</summary>
    ValueTask SendAsync(ReadOnlyMemory<byte> bytes);

    /// <summary>Closes the sending direction. The other side may continue to send.</summary>
    ValueTask EndSendingAsync();
}
