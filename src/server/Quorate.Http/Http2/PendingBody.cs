namespace Quorate.Http.Http2;

/// <summary>A body that waits to be sent. The connection copies it at the client's pace.</summary>
/// <param name="isLast">True if the body completes a successful response.</param>
internal sealed class PendingBody(IOutgoingBody body, bool isLast)
{
    public IOutgoingBody Body => body;

    public bool IsLast => isLast;

    public long Left { get; set; } = body.Size;

    public bool HasBegun => Left < body.Size;

    /// <summary>
    /// The length of the next piece if that must come from the disk; otherwise 0. The connection skips the body until the sender
    /// has read the piece into <see cref="Loaded"/>.
    /// </summary>
    public int ColdLength { get; set; }

    /// <summary>The next bytes of the body, if the sender has read them for the connection.</summary>
    public ReadOnlyMemory<byte> Loaded { get; set; }

    /// <summary>The exception that was thrown while the body was read; null if there was none.</summary>
    public Exception? Error { get; set; }

    /// <summary>
    /// Completes when the whole body is in the output buffer or a piece must come from the disk, and fails or is cancelled if
    /// sending is given up. It is null if the sender did not have to wait.
    /// </summary>
    public TaskCompletionSource? Done { get; set; }

    /// <summary>Copies the next bytes, at most those of a loaded piece. Returns false if they must come from the disk.</summary>
    public bool TryCopy(Span<byte> span)
    {
        if (!Loaded.IsEmpty)
        {
            Loaded.Span[..span.Length].CopyTo(span);
            Loaded = Loaded.Length > span.Length ? Loaded[span.Length..] : default;
        }
        else if (!body.TryFill(span))
        {
            ColdLength = span.Length;
            return false;
        }

        Left -= span.Length;
        return true;
    }
}
