using Quorate.Fairness;

namespace Quorate.Replication.Requests;

/// <summary>
/// Keeps large writes apart while the data nearly fills a voter's memory. Each stage of a write accepts one entry even if that
/// exceeds its limit: the call, a peer's stream, the log, the batch and the watchers' queues. A single large write therefore
/// fits, but a series of them occupies all stages at once. This class is thread-safe.
/// </summary>
internal sealed class LargeWriteThrottle(HeapPlan heap, TimeProvider time)
{
    /// <summary>Even the smallest heap has room for a series of writes of this many bytes at its data limit.</summary>
    public const int SmallSize = 256 << 10;

    /// <summary>A larger heap has such room for writes of up to its data limit divided by this number.</summary>
    private const int LimitDivisor = 256;

    /// <summary>The copies that a series needs beyond the limits of the stages, on a single member and for each peer.</summary>
    private const int Copies = 6, CopiesPerPeer = 3;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private long? _lastPassed;

    /// <summary>Whether a write of this many bytes may be proposed now.</summary>
    public bool TryPass(long size, int peers)
    {
        long limit = heap.ClusterLimit, excess = size - Math.Max(SmallSize, limit / LimitDivisor);
        if (excess * (Copies + (CopiesPerPeer * peers)) <= Math.Max(0, limit - heap.DataBytes))
        {
            return true;
        }

        lock (_gate)
        {
            // On a slow disk, the interval alone would not ensure that earlier writes have left memory.
            if ((_lastPassed is { } last && time.GetElapsedTime(last) < s_interval)
                || heap.SizeOf(HeapConsumer.Batches) > size)
            {
                return false;
            }

            _lastPassed = time.GetTimestamp();
            return true;
        }
    }
}
