using Grpc.Core;
using Quorate.Client.Receiving;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;

namespace Quorate.Proxy.Api;

/// <summary>
/// Receives the large responses of one call from a member, within the memory budget. If the budget has room, a response is
/// received whole, so that the call can still be retried at another member. Without room, it is relayed to the client piece by
/// piece or, if the proxy has to inspect or change it, it waits for room. Meanwhile HTTP/2's flow control keeps the rest of it at
/// the member.
/// </summary>
internal sealed class ResponseMemory : IResponseBudget, IDisposable
{
    /// <summary>Responses up to this size in bytes are not counted in the memory budget, so they never wait for room.</summary>
    private const int SmallSize = 16 * 1024;

    /// <summary>
    /// The memory of a stream that the proxy is not reading, in bytes: the HTTP/2 window that the member may fill, and one piece
    /// that is being relayed.
    /// </summary>
    public const int Window = UpstreamWindowSizes.Narrow + Piece;

    private const int Piece = 32 * 1024;

    /// <summary>
    /// A response that could be relayed is buffered while at most this many quarters of the budget are then in use, so that the
    /// read can be retried if its member fails. A reservation needs a quarter more space than its size, so the largest such
    /// response is three fifths of the budget.
    /// </summary>
    private const int BufferingQuarters = 3;

    private static readonly AsyncLocal<ResponseMemory?> s_current = new();

    private readonly Reservation _reservation;
    private readonly CancellationTokenSource _ending;
    private readonly GrpcCall? _call;
    private ArrayBody? _encoded;

    /// <param name="call">
    /// The client's gRPC call that gets the responses; null if there is none, as for a watch, which can be reopened at any time.
    /// </param>
    public ResponseMemory(Account account, CancellationToken cancellation, GrpcCall? call = null)
    {
        (Account, _call) = (account, call);
        _ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Token = _ending.Token;
        _reservation = account.Reserve(Evict);
        call?.Progressed += Touch;
    }

    /// <summary>
    /// The instance that charges the memory budget for the responses to the calls that this asynchronous flow makes; null if they
    /// are not charged.
    /// </summary>
    public static ResponseMemory? Current
    {
        get => s_current.Value;
        set => s_current.Value = value;
    }

    public Account Account { get; }

    /// <summary>The token for the call to the member. It is also cancelled when the budget takes the memory back.</summary>
    public CancellationToken Token { get; }

    /// <summary>
    /// Whether a large response may be passed on to the client piece by piece, because the proxy need not inspect or change it.
    /// </summary>
    public bool MayRelay { get; init; }

    /// <summary>The bytes that the <see cref="WideWindowConnectionPool"/> has reserved for the call.</summary>
    public int WideWindow { get; init; }

    /// <summary>
    /// The protobuf message type of the responses, which decides whether a large one can stay encoded; null if all must be
    /// parsed.
    /// </summary>
    public Type? Type { get; init; }

    /// <summary>The prefix of the proxy's namespace; empty if it has none.</summary>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>
    /// Whether the member has begun to send a large response. If the call is a write, it has then been applied, even if the call
    /// fails afterwards.
    /// </summary>
    public bool HasResponded { get; private set; }

    /// <summary>
    /// Whether the proxy has begun to relay the current response to the client. The call can then no longer be repeated at
    /// another member.
    /// </summary>
    public bool IsRelayed { get; private set; }

    /// <summary>Whether the call was cancelled for lack of memory.</summary>
    public bool WasEvicted { get; private set; }

    public void NoteLargeMessage() => HasResponded = true;

    /// <inheritdoc/>
    /// <remarks>
    /// If the budget has no room for the message, this waits, or relays it to the client in pieces. What gRPC does not parse is
    /// kept for <see cref="TakeEncoded"/>.
    /// </remarks>
    /// <exception cref="RpcException">The response is too large for the budget.</exception>
    /// <exception cref="OperationCanceledException">The call was cancelled or evicted.</exception>
    public async Task<byte[]?> TryReceiveAsync(Stream body, int size, CancellationToken cancellation)
    {
        if (size <= SmallSize)
        {
            return null;
        }

        Release();
        _call?.Stream.IsResumable = true;

        // A parsed response is in memory three times: as received, as a message, and as sent. Only a parsed response can be
        // cached, so it is parsed if the budget has memory to spare. Without spare memory, a key-value response stays encoded,
        // and so is in memory only once.
        bool isSpare = _reservation.TryAddSpare(3L * size), staysEncoded = !isSpare && EncodedKvResponses.Knows(Type);
        long limit = Account.Budget.Limit, bytes = staysEncoded ? size : 3L * size;
        if (!isSpare && MayRelay && _call is not null && !TryReserveFree(bytes))
        {
            await RelayAsync(body, size, _call, cancellation).ConfigureAwait(false);
            return [];
        }

        if (bytes > limit)
        {
            throw new RpcException(new Status(StatusCode.ResourceExhausted,
                $"etcdserver: the member's response of {size} bytes is too large for the proxy's memory"));
        }

        // Reserve at most two fifths of the budget, even for a response that needs more. A huge response then fits at all, and
        // that much is enough to keep out a second huge one.
        await ReserveAsync(Math.Min(bytes, limit * 2 / 5), cancellation).ConfigureAwait(false);
        int start = staysEncoded ? MessagePrefix.Length : 0;
        byte[] message = GC.AllocateUninitializedArray<byte>(start + size);
        for (int length = start; length < message.Length; Touch())
        {
            length += await body.ReadAtLeastAsync(message.AsMemory(length), 1, cancellationToken: cancellation)
                .ConfigureAwait(false);
        }

        // Parsing or rewriting a large message takes time, so wait for a turn from the fair scheduler first.
        await Account.StartJob().TurnAsync();
        if (!staysEncoded)
        {
            return message;
        }

        size = Prefix.IsEmpty ? size : EncodedKvResponses.RemovePrefix(message.AsSpan(start), Type!, Prefix.Span);
        MessagePrefix.Write(message, size);
        _encoded = new ArrayBody(message.AsMemory(0, start + size));
        return EncodedKvResponses.HeaderOf(message.AsSpan(start, size));
    }

    /// <summary>
    /// Returns the encoded bytes that the client must get in place of the message that gRPC has parsed, which then has at most a
    /// header. They are the whole response, or the last piece of a relayed one. Returns null if the parsed message is complete,
    /// and on any further call.
    /// </summary>
    public IOutgoingBody? TakeEncoded() => Interlocked.Exchange(ref _encoded, null);

    /// <summary>
    /// Makes the client retry a read whose relayed response has broken off. A gRPC status cannot follow an incomplete message, so
    /// the stream is reset, with REFUSED_STREAM, the only HTTP/2 error that gRPC clients report as UNAVAILABLE. After its
    /// deadline, the call is reset like any other.
    /// </summary>
    public void AskForRetry()
    {
        if (IsRelayed && _call?.Stream is Http2Stream stream)
        {
            stream.Connection.Responses.Reset(stream, CallEnding.ResetOf(stream, mayRepeat: true));
        }
    }

    /// <summary>
    /// Reserves memory for what the member can send while the proxy is not reading, until the result is disposed. It leaves two
    /// thirds of the budget's limit for queues free, for the events that are being sent to clients. If it cannot, the watch at
    /// the member is cancelled. It is reopened later, so its client does not notice.
    /// </summary>
    public Reservation HoldWindow()
    {
        Reservation window = Account.ReserveQueued(Evict);
        if (!window.TryAdd(Window, headroom: Account.Budget.QueueLimit * 2 / 3))
        {
            Evict();
        }

        return window;
    }

    /// <summary>
    /// Reserves this many bytes, and waits for room if necessary. Does nothing if memory is already reserved for the current
    /// response.
    /// </summary>
    public async Task ReserveAsync(long bytes, CancellationToken cancellation)
    {
        if (_reservation.Bytes > 0 || TryAdd())
        {
            return;
        }

        // While this waits, the member can fill the stream's HTTP/2 window. A watch, which has no _call, must reserve that memory
        // here. A client's call that may get a large response has reserved it when it was admitted.
        using Reservation? window = _call is null ? HoldWindow() : null;
        do
        {
            window?.Touch();
            Touch();
            await Account.Budget.WaitAsync(Token).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
        }
        while (!TryAdd());

        bool TryAdd() => _reservation.TryAdd(bytes, Account.Budget.StreamHeadroom);
    }

    /// <summary>
    /// Forgets the current response and frees its reservation, after it was passed on or before another one is received.
    /// </summary>
    public void Release()
    {
        (IsRelayed, _encoded) = (false, null);
        if (_reservation.Bytes > 0)
        {
            _reservation.Remove(_reservation.Bytes);
        }
    }

    public void Dispose()
    {
        _reservation.Dispose();
        _ending.Dispose();
    }

    /// <summary>
    /// Reserves bytes only if a quarter of the budget stays free, so that no other call is evicted, and responses that are
    /// relayed still have room.
    /// </summary>
    private bool TryReserveFree(long bytes) =>
        Account.Budget.Used - WideWindow + _reservation.Owner.SpaceFor(bytes) <= Account.Budget.Limit / 4 * BufferingQuarters
        && _reservation.TryAdd(bytes);

    /// <summary>
    /// Relays a response to the client piece by piece. It holds back the last piece, so that the client does not have a complete
    /// response before the member's final status is known.
    /// </summary>
    private async Task RelayAsync(Stream body, int size, GrpcCall call, CancellationToken cancellation)
    {
        await ReserveAsync(Math.Clamp(size, Window, UpstreamWindowSizes.Grown), cancellation).ConfigureAwait(false);
        byte[] piece = new byte[Piece];
        MessagePrefix.Write(piece, size);
        for (int start = MessagePrefix.Length; ; start = 0)
        {
            int count = await body.ReadAtLeastAsync(piece.AsMemory(start, Math.Min(size, Piece - start)), 1,
                cancellationToken: cancellation).ConfigureAwait(false);
            var part = new ArrayBody(piece.AsMemory(0, start + count));
            if ((size -= count) == 0)
            {
                _encoded = part;
                return;
            }

            IsRelayed = true;
            await call.Job.TurnAsync();
            await call.Stream.SendAsync(part, Token).ConfigureAwait(false);
        }
    }

    private void Touch()
    {
        _reservation.Touch();
        _call?.Stream.TouchTicket();
    }

    private void Evict()
    {
        try
        {
            WasEvicted = true;
            _call?.Stream.BreakOff();
            _ = _ending.CancelAsync();
        }
        catch (ObjectDisposedException)
        {
            // The call ended before the eviction ran, so there is nothing to cancel.
        }
    }
}
