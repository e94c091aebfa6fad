using System.Buffers.Binary;
using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Fairness;
using Quorate.Http.Callers;

namespace Quorate.Http.Http2;

/// <summary>
/// A request and its response, as the gRPC method that handles it sees them. The thread that reads the connection delivers the
/// request. Any thread may write the response, but only one at a time.
/// </summary>
internal abstract class GrpcStreamBase(RequestHead head, ConnectionCallMemory charges) : CallMemory(charges, head.IsShort)
{
    /// <summary>The size of the prefix before each gRPC message in bytes: a compression flag and the length.</summary>
    public const int PrefixLength = 5;

    /// <summary>
    /// A request up to this size in bytes is parsed at once. A larger one waits until the fair scheduler gives its caller a turn.
    /// </summary>
    public const int SmallRequest = 64 * 1024;

    /// <summary>
    /// A response up to this size in bytes needs no reservation in the budget. The fixed amount that each call is charged covers
    /// it.
    /// </summary>
    public const int SmallResponse = 4096;

    /// <summary>
    /// The buffer that collects a request message which arrives in pieces; null before the first piece, and between the messages
    /// of a stream. If the budget evicts it, the call is refused, and the rest of the request is ignored.
    /// </summary>
    private BudgetedBuffer? _part;

    /// <summary>
    /// The size in bytes of the message that <c>_part</c> collects, including its prefix; 0 until the prefix has arrived.
    /// </summary>
    private long _announced;

    /// <summary>
    /// The reservation that <c>Hold</c> has made for the latest response body; null if there was none, or it needed none.
    /// </summary>
    private Reservation? _held;

    private bool _isDropped;

    public RequestHead Head => head;

    /// <summary>
    /// Whether a handler has started for the call. From then on the handler releases the call's memory when it ends, even if the
    /// client has cancelled the call. Before that, closing the stream releases it.
    /// </summary>
    public bool IsStarted { get; set; }

    /// <summary>The call on this stream; null until it has started, and for requests that are neither gRPC nor JSON.</summary>
    public ClientCall? Call { get; set; }

    /// <summary>
    /// Whether the client resumes this stream if it breaks, as for a watch. The handler then charges the memory of its responses
    /// itself (see <c>IResumableStreamWriter</c>).
    /// </summary>
    public bool IsResumable { get; set; }

    /// <summary>Whether the error that ends the response is to follow a GOAWAY; see <see cref="DelayedRefusals"/>.</summary>
    public bool SendsClientAway { get; set; }

    /// <summary>Data that the gRPC method keeps for this call, such as the queue of requests of a streaming call.</summary>
    public object? State { get; set; }

    /// <summary>Whether the response headers were written.</summary>
    public abstract bool HasBegun { get; }

    /// <summary>Cancelled when the client cancels the request, the connection ends, or the server aborts the request.</summary>
    public abstract CancellationToken Aborted { get; }

    /// <summary>Whether <see cref="Aborted"/> is cancelled.</summary>
    public virtual bool IsAborted => Aborted.IsCancellationRequested;

    public abstract EndPoint? RemoteEndPoint { get; }

    /// <summary>The client's certificate and other TLS data; null without TLS.</summary>
    public abstract ITlsConnectionFeature? Tls { get; }

    /// <summary>The response headers, if they differ from the usual ones of gRPC; otherwise null.</summary>
    public IReadOnlyList<KeyValuePair<string, string>>? ResponseHead { get; set; }

    /// <summary>Creates an ASP.NET context for the request, without its body, for code that needs one.</summary>
    public abstract HttpContext CreateContext();

    /// <summary>Writes a complete successful response if the buffers have room for it now. Otherwise returns false.</summary>
    /// <param name="message">The message including its prefix.</param>
    public abstract bool TryRespond(ReadOnlySpan<byte> message);

    /// <summary>
    /// Writes a complete successful response of any size, at the client's pace. Only a small part of it is in memory at a time.
    /// </summary>
    public abstract Task RespondAsync(IOutgoingBody message, CancellationToken cancellation);

    /// <summary>Writes a message of a stream if the buffers have room for it now. Otherwise returns false.</summary>
    /// <param name="message">The message including its prefix.</param>
    /// <param name="hasMore">True if another message follows at once, so that both can be sent together.</param>
    public abstract bool TrySend(ReadOnlySpan<byte> message, bool hasMore);

    /// <summary>Writes a message of a stream at the client's pace.</summary>
    /// <exception cref="OperationCanceledException">The client has cancelled the call, or the token was cancelled.</exception>
    public abstract Task SendAsync(IOutgoingBody message, CancellationToken cancellation);

    /// <summary>Ends a successful response.</summary>
    public abstract void End();

    /// <summary>
    /// Ends the response with the given fields: as trailers if the response has begun, otherwise as its headers.
    /// </summary>
    /// <param name="status">The HTTP status code. It is used only if no headers were sent yet.</param>
    public abstract void End(int status, IEnumerable<KeyValuePair<string, string>> fields);

    /// <summary>Ends the response for lack of memory, so that the client knows that it is incomplete.</summary>
    public abstract void BreakOff();

    /// <summary>Reopens the client's flow-control window by this many bytes, usually because as many have been read.</summary>
    public abstract void Refill(int count);

    /// <summary>Completes when everything written so far is sent, or when the client has disconnected.</summary>
    public abstract Task WaitUntilSentAsync();

    /// <summary>
    /// Charges a response body that is in memory as a whole to the budget, until the result is disposed. Returns null, and
    /// charges nothing, if the body is small or is produced while it is sent, or if the stream is resumable, in which case its
    /// handler charges the body.
    /// </summary>
    /// <exception cref="Grpc.Core.RpcException">Memory is short.</exception>
    public Reservation? Hold(IOutgoingBody body)
    {
        _held = !IsResumable && body is ArrayBody { Size: > SmallResponse } ? Account.Reserve(BreakOff) : null;
        return _held is null || _held.TryAdd(Math.Min(body.Size, Account.Budget.LargestResponse))
            ? _held
            : throw MemoryBudgetError.Error();
    }

    /// <summary>Records as progress that a piece of a body was copied into the output for the client.</summary>
    public void NotePieceCopied()
    {
        _held?.Touch();
        Call?.NoteProgress();
    }

    /// <summary>Processes a piece of the request body, and passes complete messages to the method.</summary>
    public void Receive(GrpcMethod method, ReadOnlySpan<byte> piece, bool isLast)
    {
        if (method.IsStream)
        {
            ReceiveMessages(method, piece);
            if (isLast)
            {
                method.EndRequests(this, isWhole: _part is null);
            }
        }
        else if (isLast && _part is null)
        {
            // The usual case: the message arrived whole, so it need not be copied.
            method.Start(this, piece);
        }
        else
        {
            ReceivePart(method, piece, isLast);
        }
    }

    /// <summary>Discards the buffered part of an incomplete message, because the request is no longer needed.</summary>
    public void DropPart()
    {
        // This thread sets the flag and then reads the part. BeginPart sets the part and then reads the flag. Both use a full
        // fence, so at least one of them sees the other's write and disposes the part.
        Interlocked.Exchange(ref _isDropped, true);
        Volatile.Read(ref _part)?.Dispose();
    }

    /// <summary>The size of a message including its prefix, in bytes. The prefix must have arrived.</summary>
    private static long LengthOf(ReadOnlySpan<byte> frame) =>
        PrefixLength + (long)BinaryPrimitives.ReadUInt32BigEndian(frame[1..]);

    /// <summary>
    /// Collects the request of a unary call from its pieces, and starts the call after the last one. Once the size is known, the
    /// call asks the memory budget for admission. Only when that is granted does the flow-control window open for the rest.
    /// </summary>
    private void ReceivePart(GrpcMethod method, ReadOnlySpan<byte> piece, bool isLast)
    {
        bool wasAnnounced = _announced > 0;
        if (!TryKeep(method, piece))
        {
            return;
        }

        TouchTicket();
        if (isLast && _part!.Take() is { } frame)
        {
            method.StartAssembled(this, frame);
        }
        else if (!wasAnnounced && _announced > 0)
        {
            Account.Supervisor.Observe("call", OpenWindowAsync());
        }
    }

    private async Task OpenWindowAsync()
    {
        await AdmitAsync(RequestCopies * _announced).ConfigureAwait(false);
        Refill((int)_announced);
    }

    private void ReceiveMessages(GrpcMethod method, ReadOnlySpan<byte> piece)
    {
        for (int count; !piece.IsEmpty; piece = piece[count..])
        {
            if (_part is null && piece.Length >= PrefixLength && LengthOf(piece) <= Math.Min(piece.Length, method.MaxFrame))
            {
                count = (int)LengthOf(piece);
                method.Receive(this, PooledBytes.Copy(piece[..count]), count);
                continue;
            }

            count = (int)Math.Min(piece.Length, Math.Max(_announced, PrefixLength) - (_part?.Length ?? 0));
            bool wasAnnounced = _announced > 0;
            if (!TryKeep(method, piece[..count]))
            {
                return;
            }

            // Reopen the flow-control window for the message as soon as its size is known, or a message larger than the window
            // could never be completed. Only a small amount, "unread", is withheld until the handler has read the message, which
            // slows a client that sends faster than the handler reads.
            int unread = (int)Math.Min(_announced, ReceiveWindows.NarrowWindow / 2);
            Refill(wasAnnounced ? 0 : (int)_announced - unread);
            if (_part!.Length == _announced && _part.Take() is { } frame)
            {
                (_part, _announced) = (null, 0);
                method.Receive(this, frame, unread);
            }
        }
    }

    /// <summary>Appends a piece to the incomplete message. Returns false if the request is refused, now or earlier.</summary>
    private bool TryKeep(GrpcMethod method, ReadOnlySpan<byte> piece)
    {
        BudgetedBuffer part = _part ?? BeginPart(method);
        if (!part.TryAppend(piece))
        {
            return false;
        }

        Span<byte> prefix = stackalloc byte[PrefixLength];
        if (_announced == 0 && part.Length >= PrefixLength && part.TryRead(0, prefix))
        {
            _announced = LengthOf(prefix);
        }

        long size = Math.Max(_announced, part.Length);
        if (size > method.MaxFrame && part.TryDrop())
        {
            method.RefuseTooLarge(this, size - PrefixLength);
        }

        return size <= method.MaxFrame;
    }

    private BudgetedBuffer BeginPart(GrpcMethod method)
    {
        var part = new BudgetedBuffer(Account, lost: () => method.RefuseForMemory(this));
        Interlocked.Exchange(ref _part, part);
        if (Volatile.Read(ref _isDropped))
        {
            part.Dispose();
        }

        return part;
    }
}
