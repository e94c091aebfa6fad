using Quorate.Fairness;

namespace Quorate.Http.Listening;

/// <summary>
/// Estimates how many connections fit into memory beside their streams and TLS handshakes. The memory budget cannot do that,
/// because it lets each connection have a few calls for free. It is thread-safe.
/// </summary>
/// <param name="limits">Returns the limit of the managed heap, and the memory of the container or the host, in bytes.</param>
internal sealed class ConnectionMemory(Func<(long Heap, long Total)> limits)
{
    /// <summary>This many connections always fit, and streams leave room for as many new ones.</summary>
    public const int Least = 256;

    // In bytes, as measured. Most memory of TLS is OpenSSL's, which is not on the heap.
    private const long BaseHeap = 12 << 20;
    private const long BaseTotal = 48 << 20;
    private const long PlainHeap = 8 << 10;
    private const long TlsHeap = 14 << 10;
    private const long TlsTotal = 36 << 10;

    private long _streams;
    private long _native;

    public ConnectionMemory()
        : this(() => (ProcessMemory.Heap, ProcessMemory.Total))
    {
    }

    public bool HasTls { get; set; }

    /// <summary>The number of connections that fit now, including the open ones.</summary>
    public long Capacity => Math.Max(CapacityBeside(Volatile.Read(ref _streams)), Least);

    /// <summary>Connections and streams get two thirds of the heap that is free at the start.</summary>
    private long Room => (limits().Heap - BaseHeap) / 3 * 2;

    /// <summary>Counts a stream if it fits. Some always do, so that leaked connections do not stop all new watches.</summary>
    public bool TryAddStream(long bytes, long connections)
    {
        long streams = Interlocked.Add(ref _streams, bytes);
        if (streams <= Math.Max(Room / 8, Least * bytes) || CapacityBeside(streams) >= connections + Least)
        {
            return true;
        }

        RemoveStream(bytes);
        return false;
    }

    public void RemoveStream(long bytes) => Interlocked.Add(ref _streams, -bytes);

    /// <summary>Changes the bytes that OpenSSL holds beyond those of ordinary connections.</summary>
    public void AddNative(long bytes) => Interlocked.Add(ref _native, bytes);

    private long CapacityBeside(long streams) => HasTls
        ? Math.Min((Room - streams) / TlsHeap, (limits().Total - BaseTotal - streams - Volatile.Read(ref _native)) / TlsTotal)
        : (Room - streams) / PlainHeap;
}
