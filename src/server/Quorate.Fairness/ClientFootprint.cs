namespace Quorate.Fairness;

/// <summary>The heap that closing a connection would free: its own, its streams' and its watchers'. It is thread-safe.</summary>
internal sealed class ClientFootprint
{
    private long _bytes;

    public long Bytes => Volatile.Read(ref _bytes);

    public void Add(long bytes) => Interlocked.Add(ref _bytes, bytes);
}
