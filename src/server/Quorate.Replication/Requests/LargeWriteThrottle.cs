using Quorate.Fairness;
using Quorate.Server.Replication;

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

    /// <summary>The copies that a series needs beyond the limits of the stages on a single member.</summary>
    private const int Copies = 6;

    /// <summary>The further copies on a leader for each peer that forwards writes or receives a snapshot.</summary>
    private const int CopiesPerPeer = 3;

    /// <summary>The rate of throttled writes in the whole cluster. Each member has an equal share.</summary>
    private const double BytesPerSecond = 6 << 20;

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lock _gate = new();
    private (long At, TimeSpan Pause) _last = (time.GetTimestamp(), TimeSpan.Zero);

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
            // On a slow disk, the pause alone would not ensure that earlier writes have left memory.
            if (time.GetElapsedTime(_last.At) < _last.Pause
                || heap.SizeOf(HeapConsumer.Batches) > heap.LimitOf(HeapConsumer.Batches) / 2)
            {
                return false;
            }

            _last = (time.GetTimestamp(), TimeSpan.FromSeconds(size * (peers + 1) / BytesPerSecond));
            return true;
        }
    }

    /// <summary>
    /// Waits until a write passes. Returns false if that takes too long. The memory budget bounds the number of waiting writes.
    /// </summary>
    public async Task<bool> WaitAsync(long size, int peers, TimeSpan limit, CancellationToken cancellation)
    {
        for (long start = time.GetTimestamp(); time.GetElapsedTime(start) < limit;)
        {
            await time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
            if (TryPass(size, peers))
            {
                return true;
            }
        }

        return false;
    }
}
