using Quorate.Fairness;

namespace Quorate.Http.Listening;

/// <summary>
/// Estimates how many connections fit into memory beside their streams and TLS handshakes. The memory budget cannot do that,
/// because it lets each connection have a few calls for free. It is thread-safe.
/// </summary>
/// <param name="plan">An empty plan, which applies unless the connections join that of a member.</param>
internal sealed class ConnectionMemory(HeapPlan plan)
{
    /// <summary>This many connections always fit, and streams leave room for as many new ones.</summary>
    public const int Least = 256;

    // In bytes, as measured. Most memory of TLS is OpenSSL's, which is not on the heap.
    private const long PlainHeap = 8 << 10;
    private const long TlsHeap = 14 << 10;
    private const long TlsTotal = 36 << 10;
    private const long HandshakeExtra = 40 << 10;
    private const long Http1Extra = 11 << 10;

    private HeapPlan _plan = plan;
    private long _streams;
    private long _native;
    private long _handshakes;
    private long _http1;

    public bool HasTls { get; set; }

    /// <summary>The number of connections that fit now, including the open ones.</summary>
    public long Capacity => Math.Max(Least, CapacityBeside(Volatile.Read(ref _streams), Volatile.Read(ref _handshakes)));

    public long HeapOfOne => HasTls ? TlsHeap : PlainHeap;

    /// <summary>Watchers do not lower it, or one client that leaks them would lock all others out. It is shed instead.</summary>
    private long Room => _plan.LimitOf(HeapPart.Connections);

    /// <summary>Reports to the plan of a member, and keeps within it from now on.</summary>
    /// <param name="open">Returns the number of connections.</param>
    public void Join(HeapPlan plan, Func<long> open)
    {
        plan.Register(HeapPart.Connections, () => (open() * HeapOfOne) + (_http1 * Http1Extra));
        plan.StreamBytes = () => Volatile.Read(ref _streams);
        plan.NativeBytes = () => HasTls ? (open() * (TlsTotal - TlsHeap)) + Volatile.Read(ref _native) : 0;
        _plan = plan;
    }

    /// <summary>Counts a stream if it fits. Some always do, so that leaked connections do not stop all new watches.</summary>
    public bool TryAddStream(long bytes, long connections)
    {
        long streams = Interlocked.Add(ref _streams, bytes);
        if (streams <= Math.Max(Room / 8, Least * bytes) || CapacityBeside(streams, handshakes: 0) >= connections + Least)
        {
            return true;
        }

        RemoveStream(bytes);
        return false;
    }

    public void RemoveStream(long bytes) => Interlocked.Add(ref _streams, -bytes);

    /// <summary>Changes the bytes that OpenSSL holds beyond those of ordinary connections.</summary>
    public void AddNative(long bytes) => Interlocked.Add(ref _native, bytes);

    /// <summary>Handshakes end soon. So they delay new connections, but refuse no stream, which clients would give up.</summary>
    public void AddHandshakes(int count) => Interlocked.Add(ref _handshakes, count);

    /// <summary>Counts connections that Kestrel serves, each with the one call or watch that it can have.</summary>
    public void AddHttp1(int count, ClientFootprint? footprint = null)
    {
        Interlocked.Add(ref _http1, count);
        footprint?.Add(count * Http1Extra);
    }

    private long CapacityBeside(long streams, long handshakes)
    {
        long heap = streams + (Volatile.Read(ref _http1) * Http1Extra);
        long total = heap + Volatile.Read(ref _native) + (handshakes * HandshakeExtra);
        return HasTls ? Math.Min((Room - heap) / TlsHeap, (_plan.ContainerRoom - total) / TlsTotal)
            : (Room - heap) / PlainHeap;
    }
}
