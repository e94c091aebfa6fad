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
internal abstract class GrpcStreamBase(RequestHead head, Charges charges) : CallMemory(charges)
{
    /// <summary>The size of the prefix before each gRPC message in bytes: a compression flag and the length.</summary>
    public const int PrefixLength = 5;

    /// <summary>Requests up to this size in bytes are parsed at once. Larger ones wait for a turn of their caller.</summary>
    public const int SmallRequest = 64 * 1024;

    /// <summary>Responses up to this size in bytes do not ask the budget. The fixed charge of their call covers them.</summary>
    public const int SmallResponse = 4096;

    /// <summary>The beginning of an incomplete message; null if there is none. If it is lost, nothing more is received.</summary>
    private CountedBuffer? _part;

    /// <summary>The size of that message including its prefix; 0 until the prefix has arrived.</summary>
    private long _announced;

    /// <summary>Counts the body that is being sent; null if it needs no count.</summary>
    private Reservation? _held;

    private bool _isDropped;

    public RequestHead Head => head;

    /// <summary>
    /// Whether the call has started. It then releases the memory when it ends, even if the client has cancelled it.
    /// </summary>
    public bool IsStarted { get; set; }

    /// <summary>The call on this stream; null until it has started, and for requests that are neither gRPC nor JSON.</summary>
    public ClientCall? Call { get; set; }

    /// <summary>Whether the handler counts the responses itself.</summary>
    public bool IsResumable { get; set; }

    /// <summary>Data that the method stores with the call.</summary>
    public object? State { get; set; }

    /// <summary>Whether the response headers were written.</summary>
    public abstract bool HasBegun { get; }

    /// <summary>Cancelled when the client cancels the request or disconnects.</summary>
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
    public abstract Task RespondAsync(IBody message, CancellationToken cancellation);

    /// <summary>Writes a message of a stream if the buffers have room for it now. Otherwise returns false.</summary>
    /// <param name="message">The message including its prefix.</param>
    /// <param name="hasMore">True if another message follows at once, so that both can be sent together.</param>
    public abstract bool TrySend(ReadOnlySpan<byte> message, bool hasMore);

    /// <summary>Writes a message of a stream at the client's pace.</summary>
    /// <exception cref="OperationCanceledException">The client has cancelled the call, or the token was cancelled.</exception>
    public abstract Task SendAsync(IBody message, CancellationToken cancellation);

    /// <summary>Ends a successful response.</summary>
    public abstract void End();

    /// <summary>
    /// Ends the response with the given fields: as trailers if the response has begun, otherwise as its headers.
    /// </summary>
    /// <param name="status">The HTTP status code. It is used only if no headers were sent yet.</param>
    public abstract void End(int status, IEnumerable<KeyValuePair<string, string>> fields);

    /// <summary>Ends the response for lack of memory, so that the client knows that it is incomplete.</summary>
    public abstract void BreakOff();

    /// <summary>Allows the client to send this many more bytes, because as many were read.</summary>
    public abstract void Refill(int count);

    /// <summary>Completes when everything written so far is sent, or when the client has disconnected.</summary>
    public abstract Task WaitUntilSentAsync();

    /// <summary>Counts a body that is in memory as a whole, until the result is disposed. Null if it needs no count.</summary>
    /// <exception cref="Grpc.Core.RpcException">Memory is short.</exception>
    public Reservation? Hold(IBody body)
    {
        _held = !IsResumable && body is ArrayBody { Size: > SmallResponse } ? Account.Reserve(BreakOff) : null;
        return _held is null || _held.TryAdd(body.Size) ? _held : throw Shortage.Error();
    }

    /// <summary>Copies the next piece of a body into the output for the client, and records that as progress.</summary>
    public void CopyPiece(IBody body, Span<byte> output)
    {
        body.Fill(output);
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
        // Either this thread sees a part that the reading thread creates at the same time, or that thread sees the flag.
        Interlocked.Exchange(ref _isDropped, true);
        Volatile.Read(ref _part)?.Dispose();
    }

    /// <summary>The size of a message including its prefix, in bytes. The prefix must have arrived.</summary>
    private static long LengthOf(ReadOnlySpan<byte> frame) =>
        PrefixLength + (long)BinaryPrimitives.ReadUInt32BigEndian(frame[1..]);

    /// <summary>Collects the request of a unary call. The window opens for the rest of it when the call is admitted.</summary>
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

            // The client must be able to finish the message, so only a little of it counts until it is read.
            int unread = (int)Math.Min(_announced, ReceiveWindows.NarrowWindow / 2);
            Refill(wasAnnounced ? 0 : (int)_announced - unread);
            if (_part!.Length == _announced && _part.Take() is { } frame)
            {
                (_part, _announced) = (null, 0);
                method.Receive(this, frame, unread);
            }
        }
    }

    /// <summary>Appends to the part of a message. Returns false if the request is refused, now or earlier.</summary>
    private bool TryKeep(GrpcMethod method, ReadOnlySpan<byte> piece)
    {
        CountedBuffer part = _part ?? BeginPart(method);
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

    private CountedBuffer BeginPart(GrpcMethod method)
    {
        var part = new CountedBuffer(Account, lost: () => method.RefuseForMemory(this));
        Interlocked.Exchange(ref _part, part);
        if (Volatile.Read(ref _isDropped))
        {
            part.Dispose();
        }

        return part;
    }
}
