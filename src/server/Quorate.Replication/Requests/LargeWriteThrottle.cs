using Grpc.Core;
using Quorate.Fairness;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>
/// Keeps large writes apart while the data nearly fills a quorum's memory. Each stage of a write accepts one entry even if that
/// exceeds its limit: the call, a peer's stream, the log, the batch and the watchers' queues. A series of large writes occupies
/// all stages at once. This class is thread-safe.
/// </summary>
/// <remarks>
/// The members do not coordinate, so each may propose one write at the same moment. The throttle cannot help if even those do not
/// fit, which takes a raised request limit. Such writes must be refused: see <see cref="Fits"/>.
/// </remarks>
internal sealed class LargeWriteThrottle(HeapPlan heap, TimeProvider time)
{
    /// <summary>Even the smallest heap has room for a series of writes of this many bytes at its data limit.</summary>
    public const int SmallSize = 256 << 10;

    /// <summary>The default request limit. Even the smallest heap has room for one such write from each member.</summary>
    private const int UsualSize = 1536 << 10;

    public const string Advice = "The memory of a member has too little room for writes of this size. "
        + "Send smaller requests, free memory by deleting keys and compacting, or give the members more memory";

    /// <summary>The rate of throttled writes in the whole cluster. Each member has an equal share.</summary>
    private const double BytesPerSecond = 6 << 20;

    /// <summary>Writes that follow each other closely. A leader needs copies for peers that forward them or lag behind.</summary>
    private static readonly Demand s_series = new(SmallSize, LimitDivisor: 256, Copies: 6, CopiesPerPeer: 3);

    /// <summary>One write from each member. They are applied in turn, while the others wait in buffers and in the log.</summary>
    private static readonly Demand s_oneEach = new(UsualSize, LimitDivisor: 128, Copies: 4, CopiesPerPeer: 2);

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lock _gate = new();
    private (long At, TimeSpan Pause) _last = (time.GetTimestamp(), TimeSpan.Zero);
    private volatile bool _isWriting;

    /// <summary>Whether a quorum has room for throttled writes of this many bytes.</summary>
    public bool Fits(long size, int peers) => HasRoom(s_oneEach, size, peers);

    /// <summary>Whether a write of this many bytes must go through <see cref="ProposeAsync"/>.</summary>
    public bool AppliesTo(long size, int peers) => !HasRoom(s_series, size, peers);

    /// <summary>
    /// Proposes a write once the previous one has ended and its pause is over, or once there is room for a series. The memory
    /// budget bounds the number of waiting writes.
    /// </summary>
    /// <param name="limit">After this time the write is refused.</param>
    public async ValueTask<object> ProposeAsync(long size, int peers, Func<ValueTask<object>> propose, TimeSpan limit,
        CancellationToken cancellation)
    {
        for (long start = time.GetTimestamp(); !TryBeginTurn(size, peers);)
        {
            if (time.GetElapsedTime(start) >= limit)
            {
                throw new EtcdException(StatusCode.ResourceExhausted, MemoryBudget.ShortageText).With(Advice);
            }

            await time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
            if (!AppliesTo(size, peers))
            {
                return await propose().ConfigureAwait(false);
            }
        }

        try
        {
            return await propose().ConfigureAwait(false);
        }
        finally
        {
            _isWriting = false;
        }
    }

    private bool TryBeginTurn(long size, int peers)
    {
        lock (_gate)
        {
            // A write that has been applied stays in its batch until that is committed, which takes long on a slow disk.
            if (_isWriting || time.GetElapsedTime(_last.At) < _last.Pause
                || heap.SizeOf(HeapConsumer.Batches) > heap.LimitOf(HeapConsumer.Batches) / 2)
            {
                return false;
            }

            // The pause lets slower members keep up. It stops growing with the size, or the next write would always time out.
            _last = (time.GetTimestamp(), TimeSpan.FromSeconds(Math.Min(size, UsualSize) * (peers + 1) / BytesPerSecond));
            _isWriting = true;
            return true;
        }
    }

    private bool HasRoom(Demand demand, long size, int peers)
    {
        long limit = heap.QuorumLimit, excess = size - Math.Max(demand.FreeSize, limit / demand.LimitDivisor);
        return excess * (demand.Copies + (demand.CopiesPerPeer * peers)) <= Math.Max(0, limit - heap.DataBytes);
    }

    /// <summary>The memory that a pattern of writes needs below the limit of the data.</summary>
    /// <param name="FreeSize">The bytes of each write for which every heap has room even at that limit.</param>
    /// <param name="LimitDivisor">A larger heap has such room for its data limit divided by this number.</param>
    /// <param name="Copies">How often the rest of a write is in the memory of a single member.</param>
    /// <param name="CopiesPerPeer">The further copies for each peer.</param>
    private sealed record Demand(int FreeSize, int LimitDivisor, int Copies, int CopiesPerPeer);
}
