namespace Quorate.Fairness;

/// <summary>
/// Counts the bytes of heap that closing a connection would free: those of the connection itself, of its streams and of its
/// watchers. It is thread-safe.
/// </summary>
internal sealed class ConnectionHeapBytes
{
    private long _bytes;

    public long Bytes => Volatile.Read(ref _bytes);

    public void Add(long bytes) => Interlocked.Add(ref _bytes, bytes);
}
