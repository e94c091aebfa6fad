namespace Quorate.Client.Receiving;

/// <summary>Decides when and how the large responses of one call are received, as the gRPC proxy does for its memory.</summary>
internal interface IResponseBudget
{
    /// <summary>Called when a message begins that exceeds 4 KiB or the limit for messages, and so may fail to arrive.</summary>
    void NoteLargeMessage();

    /// <summary>
    /// Reads a message of <paramref name="size"/> bytes, and returns the bytes that gRPC is to parse in its place. Returns null,
    /// and reads nothing, if the budget does not count a message of this size.
    /// </summary>
    Task<byte[]?> TryReceiveAsync(Stream body, int size, CancellationToken cancellation);
}
