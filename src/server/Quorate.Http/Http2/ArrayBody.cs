namespace Quorate.Http.Http2;

/// <summary>A message body that is in memory as a whole.</summary>
internal sealed class ArrayBody(ReadOnlyMemory<byte> bytes) : IOutgoingBody
{
    private int _sent;

    public long Size => bytes.Length;

    public void Fill(Span<byte> span)
    {
        bytes.Span.Slice(_sent, span.Length).CopyTo(span);
        _sent += span.Length;
    }

    public void Restart() => _sent = 0;
}
