using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;

namespace Quorate.Proxy.Api;

/// <summary>
/// Receives the large responses of one call from a member, within the memory budget. A response is received whole if it has room,
/// so that the call can be retried at another member. Otherwise it is relayed piece by piece, or waits if the proxy must look
/// into it. HTTP/2's flow control keeps the rest at the member.
/// </summary>
internal sealed class ResponseMemory : IDisposable
{
    /// <summary>Responses up to this size in bytes are not counted.</summary>
    public const int SmallSize = 16 * 1024;

    /// <summary>In bytes: what a member may send on a stream that the proxy does not read, and the piece in transit.</summary>
    public const int Window = StreamWindows.Narrow + Piece;

    private const int Piece = 32 * 1024;

    private static readonly AsyncLocal<ResponseMemory?> s_current = new();

    private readonly Reservation _reservation;
    private readonly CancellationTokenSource _ending;
    private readonly GrpcCall? _call;
    private byte[]? _received;
    private ArrayBody? _encoded;

    /// <param name="call">The call that gets the responses; null for a watch, which can be reopened at any time.</param>
    public ResponseMemory(Account account, CancellationToken cancellation, GrpcCall? call = null)
    {
        (Account, _call) = (account, call);
        _ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Token = _ending.Token;
        _reservation = account.Reserve(Evict);
        call?.Progressed += Touch;
    }

    /// <summary>Counts the responses to the calls that this asynchronous flow makes; null if they are not counted.</summary>
    public static ResponseMemory? Current
    {
        get => s_current.Value;
        set => s_current.Value = value;
    }

    public Account Account { get; }

    /// <summary>The token for the call to the member. It is also cancelled when the budget takes the memory back.</summary>
    public CancellationToken Token { get; }

    /// <summary>Whether responses may reach the client unchanged.</summary>
    public bool MayRelay { get; init; }

    /// <summary>The bytes that the <see cref="WideLane"/> has reserved for the call.</summary>
    public int WideWindow { get; init; }

    /// <summary>The type of the responses.</summary>
    public Type? Type { get; init; }

    /// <summary>The prefix of the proxy's namespace; empty if it has none.</summary>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>Whether the member has begun a large response, and so has applied the request.</summary>
    public bool HasResponded { get; set; }

    /// <summary>Whether a part of the current response has gone to the client.</summary>
    public bool IsRelayed { get; private set; }

    /// <summary>Whether the call was cancelled for lack of memory.</summary>
    public bool WasEvicted { get; private set; }

    /// <summary>Reads a message of a size in bytes, for <see cref="TakeReceived"/> and <see cref="TakeEncoded"/>.</summary>
    /// <exception cref="RpcException">The response is too large for the budget.</exception>
    /// <exception cref="OperationCanceledException">The call was cancelled or evicted.</exception>
    public async Task ReceiveAsync(Stream body, int size, CancellationToken cancellation)
    {
        Release();
        _call?.Stream.IsResumable = true;

        // A parsed response is in memory three times: as received, as a message, and as sent. But it can be cached.
        bool isSpare = _reservation.TryAddSpare(3L * size), staysEncoded = !isSpare && EncodedKeys.Knows(Type);
        long limit = Account.Budget.Limit, bytes = staysEncoded ? size : 3L * size;
        if (!isSpare && MayRelay && _call is not null && !TryReserveFree(bytes))
        {
            await RelayAsync(body, size, _call, cancellation).ConfigureAwait(false);
            return;
        }

        if (bytes > limit)
        {
            throw new RpcException(new Status(StatusCode.ResourceExhausted,
                $"etcdserver: the member's response of {size} bytes is too large for the proxy's memory"));
        }

        // Two fifths of the budget are enough to keep out a second huge response.
        await ReserveAsync(Math.Min(bytes, limit * 2 / 5), cancellation).ConfigureAwait(false);
        int start = staysEncoded ? MessagePrefix.Length : 0;
        byte[] message = GC.AllocateUninitializedArray<byte>(start + size);
        for (int length = start; length < message.Length; Touch())
        {
            length += await body.ReadAtLeastAsync(message.AsMemory(length), 1, cancellationToken: cancellation)
                .ConfigureAwait(false);
        }

        // The message is parsed or rewritten next.
        await Account.StartJob().TurnAsync();
        _received = staysEncoded ? EncodedKeys.HeaderOf(message.AsSpan(start)) : message;
        if (staysEncoded)
        {
            size = Prefix.IsEmpty ? size : EncodedKeys.RemovePrefix(message.AsSpan(start), Type!, Prefix.Span);
            MessagePrefix.Write(message, size);
            _encoded = new ArrayBody(message.AsMemory(0, start + size));
        }
    }

    /// <summary>
    /// Returns the bytes that the client must get in place of the received message, once. That message then has at most a header.
    /// Null if it is complete.
    /// </summary>
    public IBody? TakeEncoded() => Interlocked.Exchange(ref _encoded, null);

    /// <summary>
    /// Ends a read whose response has broken off. No status can follow a part of a message, and REFUSED_STREAM is the only reset
    /// that gRPC takes for UNAVAILABLE.
    /// </summary>
    public void AskForRetry()
    {
        if (IsRelayed && _call?.Stream is Http2Stream stream)
        {
            stream.Connection.Responses.Reset(stream, Http2Error.RefusedStream);
        }
    }

    /// <summary>Returns the message that was received last, once; null if there is none.</summary>
    public byte[]? TakeReceived() => Interlocked.Exchange(ref _received, null);

    /// <summary>
    /// Counts what the member can send while the proxy does not read, until the result is disposed. It leaves room for the events
    /// that are being sent. Without room, a watch is evicted, which its client does not notice.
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

    /// <summary>Waits until there is room for this many bytes, unless the current response is counted already.</summary>
    public async Task ReserveAsync(long bytes, CancellationToken cancellation)
    {
        if (_reservation.Bytes > 0 || TryAdd())
        {
            return;
        }

        // The admission of a call covers its window.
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

    /// <summary>Gives the memory back, because the response has been passed on.</summary>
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

    /// <summary>Reserves bytes if that evicts nobody, and leaves room for responses that are relayed.</summary>
    private bool TryReserveFree(long bytes) =>
        Account.Budget.Used - WideWindow + _reservation.Owner.SpaceFor(bytes) <= Account.Budget.Limit / 4 * 3
        && _reservation.TryAdd(bytes);

    /// <summary>Sends all but the last piece, so that the client has no complete response before the member's status.</summary>
    private async Task RelayAsync(Stream body, int size, GrpcCall call, CancellationToken cancellation)
    {
        await ReserveAsync(Math.Clamp(size, Window, StreamWindows.Grown), cancellation).ConfigureAwait(false);
        byte[] piece = new byte[Piece];
        MessagePrefix.Write(piece, size);
        for (int start = MessagePrefix.Length; ; start = 0)
        {
            int count = await body.ReadAtLeastAsync(piece.AsMemory(start, Math.Min(size, Piece - start)), 1,
                cancellationToken: cancellation).ConfigureAwait(false);
            var part = new ArrayBody(piece.AsMemory(0, start + count));
            if ((size -= count) == 0)
            {
                (_received, _encoded) = ([], part);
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
            // The call has ended.
        }
    }
}
