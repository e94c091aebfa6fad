using Quorate.Fairness;

namespace Quorate.Http.Listening;

/// <summary>
/// Estimates how many connections fit into memory beside their streams and TLS handshakes. The memory budget cannot limit this,
/// because it lets each connection make a few calls without charging them. It is thread-safe.
/// </summary>
/// <param name="plan">An empty heap plan. It applies until <c>Join</c> replaces it with that of a member or proxy.</param>
internal sealed class ConnectionCapacity(HeapPlan plan)
{
    /// <summary>
    /// This many connections are allowed however short memory is. Beyond their own guaranteed minimum, new streams must also
    /// leave room for this many further connections.
    /// </summary>
    public const int Least = 256;

    // The measured memory of a new connection in bytes: on the heap without TLS, on the heap with TLS, and in total with TLS,
    // most of which is OpenSSL's and outside the heap. HandshakeExtra is added during a TLS handshake.
    private const long PlainHeap = 8 << 10;
    private const long TlsHeap = 14 << 10;
    private const long TlsTotal = 36 << 10;
    private const long HandshakeExtra = 40 << 10;

    /// <summary>
    /// Thousands of connections can grow between two ticks of the member. So the heap plan also checks whether they still fit
    /// whenever their extra memory passes a multiple of this many bytes.
    /// </summary>
    private const long ExtraPerCheck = 1 << 20;

    private const long MaxDeficit = 2 * ExtraPerCheck;

    /// <summary>
    /// Streams may always take an eighth of the heap that connections and streams share, so that leaked connections cannot stop
    /// all watches.
    /// </summary>
    private const int StreamRoomDivisor = 8;

    private HeapPlan _plan = plan;
    private long _streams;
    private long _native;
    private long _handshakes;
    private long _extra;

    /// <summary>The value of <see cref="_extra"/> at the last check that found room, or the lowest one since.</summary>
    private long _extraThatFit;

    public bool HasTls { get; set; }

    /// <summary>The number of connections that fit now, including the open ones; at least <c>Least</c>.</summary>
    public long Capacity => Math.Max(Least, CapacityBeside(Volatile.Read(ref _streams), Volatile.Read(ref _handshakes)));

    /// <summary>
    /// Whether connections have grown faster than the <see cref="ConnectionShedder"/> could close them. That can happen because a
    /// closed connection frees its memory only after the thread pool has served all others that have input. A shortage with
    /// another cause does not count, because the shedder chooses its victims more fairly.
    /// </summary>
    public bool IsOverrun => Volatile.Read(ref _extra) - Volatile.Read(ref _extraThatFit) > MaxDeficit
        && _plan.ClientRoom < -MaxDeficit && _plan.SizeOf(HeapConsumer.Connections) > HeapPlan.LeastClientBytes;

    public long HeapOfOne => HasTls ? TlsHeap : PlainHeap;

    /// <summary>
    /// The bytes of heap that connections and their streams may take. Watchers do not reduce it, because one client that leaks
    /// watchers would then lock all others out. The <c>ConnectionShedder</c> closes such a client's connections instead.
    /// </summary>
    private long Room => _plan.LimitOf(HeapConsumer.Connections);

    /// <summary>
    /// Reports the memory of the connections to a server's heap plan, and takes their limit from that plan from now on.
    /// </summary>
    /// <param name="open">Returns the number of connections.</param>
    public void Join(HeapPlan plan, Func<long> open)
    {
        plan.Register(HeapConsumer.Connections, () => (open() * HeapOfOne) + Volatile.Read(ref _extra));
        plan.StreamBytes = () => Volatile.Read(ref _streams);
        plan.NativeBytes = () => HasTls ? (open() * (TlsTotal - TlsHeap)) + Volatile.Read(ref _native) : 0;
        _plan = plan;
    }

    /// <summary>
    /// Counts a new stream of this many bytes. Returns false if it does not fit. A minimum of streams is always allowed, so that
    /// a client that leaks connections cannot prevent all new watches.
    /// </summary>
    public bool TryAddStream(long bytes, long connections)
    {
        long streams = Interlocked.Add(ref _streams, bytes);
        if (streams <= Math.Max(Room / StreamRoomDivisor, Least * bytes)
            || CapacityBeside(streams, handshakes: 0) >= connections + Least)
        {
            return true;
        }

        RemoveStream(bytes);
        return false;
    }

    public void RemoveStream(long bytes) => Interlocked.Add(ref _streams, -bytes);

    /// <summary>Changes the bytes that OpenSSL holds beyond those of ordinary connections.</summary>
    public void AddNative(long bytes) => Interlocked.Add(ref _native, bytes);

    /// <summary>
    /// Changes the number of TLS handshakes in progress. Their memory delays new connections. It never causes a stream to be
    /// refused, because handshakes end soon, whereas a client may give up a refused stream for good.
    /// </summary>
    public void AddHandshakes(int count) => Interlocked.Add(ref _handshakes, count);

    /// <summary>Changes the total of all <see cref="ExtraConnectionMemory"/>.</summary>
    public void AddExtra(long bytes)
    {
        long extra = Interlocked.Add(ref _extra, bytes);
        if (extra / ExtraPerCheck > (extra - bytes) / ExtraPerCheck)
        {
            Volatile.Write(ref _extraThatFit, _plan.ClientRoom >= 0 ? extra : Math.Min(_extraThatFit, extra));
            _plan.FitClients();
        }
    }

    private long CapacityBeside(long streams, long handshakes)
    {
        long heap = streams + Volatile.Read(ref _extra);
        long total = heap + Volatile.Read(ref _native) + (handshakes * HandshakeExtra);
        return HasTls ? Math.Min((Room - heap) / TlsHeap, (_plan.ContainerRoom - total) / TlsTotal)
            : (Room - heap) / PlainHeap;
    }
}
