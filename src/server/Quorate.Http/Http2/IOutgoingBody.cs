namespace Quorate.Http.Http2;

/// <summary>A message body that is read piece by piece as it is sent, so it need not be in memory as a whole.</summary>
internal interface IOutgoingBody
{
    long Size { get; }

    /// <summary>Writes the next bytes, until the span is full.</summary>
    void Fill(Span<byte> span);

    /// <summary>Like <see cref="Fill"/>, but returns false, and stays where it was, rather than wait for the disk.</summary>
    bool TryFill(Span<byte> span)
    {
        Fill(span);
        return true;
    }

    /// <summary>Starts again at the first byte.</summary>
    void Restart();
}
