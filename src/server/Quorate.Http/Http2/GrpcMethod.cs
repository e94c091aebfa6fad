namespace Quorate.Http.Http2;

/// <summary>A gRPC method that the HTTP/2 server calls directly, without ASP.NET.</summary>
internal abstract class GrpcMethod
{
    /// <summary>The maximum size of a request message in bytes, including its prefix.</summary>
    public abstract int MaxFrame { get; }

    /// <summary>Whether the client sends a stream of requests instead of a single one.</summary>
    public virtual bool IsStream => false;

    /// <summary>
    /// Whether calls last until the client or another call ends them, such as waiting for a lock. A server that stops does not
    /// wait for them.
    /// </summary>
    public virtual bool IsLongLived => false;

    /// <summary>
    /// Starts to handle a request. It runs on the thread that reads the connection, so it must return quickly. Errors go to the
    /// client.
    /// </summary>
    /// <param name="frame">The message with its prefix; valid only during the call. Empty if the method is a stream.</param>
    public abstract void Start(GrpcStreamBase stream, ReadOnlySpan<byte> frame);

    /// <summary>Like <see cref="Start"/>, for a request that has arrived in several pieces.</summary>
    /// <param name="frame">The message with its prefix, in <see cref="PooledBytes"/> that now belong to the method.</param>
    public virtual void StartAssembled(GrpcStreamBase stream, ArraySegment<byte> frame) => Start(stream, frame);

    /// <summary>Handles a message of a stream. The same rules apply as for <see cref="StartAssembled"/>.</summary>
    /// <param name="unread">The number of bytes by which to reopen the client's window once the message is read.</param>
    public virtual void Receive(GrpcStreamBase stream, ArraySegment<byte> frame, int unread) =>
        throw new NotSupportedException("there is one request only");

    /// <summary>Called when the client has ended its side of a stream.</summary>
    /// <param name="isWhole">False if the stream ended in the middle of a message.</param>
    public virtual void EndRequests(GrpcStreamBase stream, bool isWhole) =>
        throw new NotSupportedException("there is one request only");

    /// <summary>
    /// Refuses a request that exceeds <see cref="MaxFrame"/>, according to its prefix or to the bytes that arrived.
    /// </summary>
    /// <param name="size">The size of the message without its prefix, in bytes.</param>
    public abstract void RefuseTooLarge(GrpcStreamBase stream, long size);

    /// <summary>Refuses a call or its next request because memory is short. Any thread may call this.</summary>
    public abstract void RefuseForMemory(GrpcStreamBase stream);
}
