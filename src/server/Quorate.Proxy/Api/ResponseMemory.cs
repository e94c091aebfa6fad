using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;

namespace Quorate.Proxy.Api;

/// <summary>
/// Receives the large responses of one call from a member, within the memory budget. If the proxy need not look into one, it
/// passes through to the client as bytes. Otherwise it is received whole when the budget has room. In both cases HTTP/2's flow
/// control keeps the rest at the member.
/// </summary>
internal sealed class ResponseMemory : IDisposable
{
    /// <summary>Responses up to this size in bytes are not counted.</summary>
    public const int SmallSize = 16 * 1024;

    /// <summary>In bytes: what a member may send on a stream that the proxy does not read, and the piece in transit.</summary>
    public const int Window = (64 * 1024) + Piece;

    /// <summary>In bytes: how far .NET may widen the window of a stream that is read quickly.</summary>
    private const int WidestWindow = 512 * 1024;

    private const int Piece = 32 * 1024;

    private static readonly AsyncLocal<ResponseMemory?> s_current = new();

    private readonly Reservation _reservation;
    private readonly CancellationTokenSource _ending;
    private readonly GrpcCall? _call;
    private byte[]? _received;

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

    /// <summary>Whether the member has begun a large response, and so has applied the request.</summary>
    public bool HasResponded { get; set; }

    /// <summary>Whether the current response goes to the client as bytes. The caller then receives an empty message.</summary>
    public bool IsRelayed { get; private set; }

    /// <summary>Whether the call was cancelled for lack of memory.</summary>
    public bool WasEvicted { get; private set; }

    /// <summary>Must be called before the process makes an HTTP/2 call. .NET's own limit is 16 MiB for each stream.</summary>
    public static void LimitWindows() => Environment.SetEnvironmentVariable(
        "DOTNET_SYSTEM_NET_HTTP_SOCKETSHTTPHANDLER_FLOWCONTROL_MAXSTREAMWINDOWSIZE", $"{WidestWindow}");

    /// <summary>Reads a message of a size in bytes. It is either relayed, or kept for <see cref="TakeReceived"/>.</summary>
    /// <exception cref="RpcException">The response is too large for the budget.</exception>
    /// <exception cref="OperationCanceledException">The call was cancelled or evicted.</exception>
    public async Task ReceiveAsync(Stream body, int size, CancellationToken cancellation)
    {
        // A whole response is in memory twice, as bytes and as a message. But it can be cached, and retried at another member.
        long limit = Account.Budget.Limit, bytes = 2L * size;
        Release();
        _call?.Stream.IsResumable = true;
        if (!_reservation.TryAddSpare(bytes))
        {
            if (MayRelay && _call is not null)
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
        }

        byte[] message = GC.AllocateUninitializedArray<byte>(size);
        for (int length = 0; length < size; Touch())
        {
            length += await body.ReadAtLeastAsync(message.AsMemory(length), 1, cancellationToken: cancellation)
                .ConfigureAwait(false);
        }

        // The caller parses the message next.
        await Account.StartJob().TurnAsync();
        _received = message;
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

        bool TryAdd() => _reservation.TryAdd(bytes, headroom: Account.Budget.Limit / 4);
    }

    /// <summary>Gives the memory back, because the response has been passed on.</summary>
    public void Release()
    {
        IsRelayed = false;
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

    private async Task RelayAsync(Stream body, int size, GrpcCall call, CancellationToken cancellation)
    {
        await ReserveAsync(Math.Clamp(size, Window, WidestWindow), cancellation).ConfigureAwait(false);
        IsRelayed = true;
        byte[] piece = new byte[Piece];
        MessagePrefix.Write(piece, size);
        for (int start = MessagePrefix.Length; size > 0; start = 0)
        {
            int count = await body.ReadAtLeastAsync(piece.AsMemory(start, Math.Min(size, Piece - start)), 1,
                cancellationToken: cancellation).ConfigureAwait(false);
            await call.Job.TurnAsync();
            await call.Stream.SendAsync(new ArrayBody(piece.AsMemory(0, start + count)), Token).ConfigureAwait(false);
            size -= count;
        }

        _received = [];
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
