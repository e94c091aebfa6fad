namespace Quorate.Http.Http2;

/// <summary>A body that waits to be sent. The connection copies it at the client's pace.</summary>
/// <param name="isLast">True if the body completes a successful response.</param>
internal sealed class PendingBody(IOutgoingBody body, bool isLast)
{
    public IOutgoingBody Body => body;

    public bool IsLast => isLast;

    public long Left { get; set; } = body.Size;

    public bool HasBegun => Left < body.Size;

    /// <summary>The exception that was thrown while the body was read; null if there was none.</summary>
    public Exception? Error { get; set; }

    /// <summary>
    /// Completes when the whole body is in the output buffer, and fails or is cancelled if sending is given up. It is null if the
    /// sender did not have to wait.
    /// </summary>
    public TaskCompletionSource? Done { get; set; }
}
