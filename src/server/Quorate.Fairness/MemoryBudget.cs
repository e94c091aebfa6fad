namespace Quorate.Fairness;

/// <summary>
/// The limit on the memory that clients make the server hold, on all routes. Open calls and their messages cannot wait, and may
/// take all of it. Whatever can wait gets a part of the rest: events, and requests before their admission. So the server slows
/// down long before it has to refuse a call. It is thread-safe.
/// </summary>
internal sealed class MemoryBudget
{
    /// <summary>The message of a call that had no effect for lack of memory. Its code is RESOURCE_EXHAUSTED.</summary>
    public const string ShortageText =
        "etcdserver: the memory for requests and responses is used up; send fewer or smaller calls";

    /// <summary>The message in its place once a write was applied.</summary>
    public const string LostResponseText = $"{AppliedText}: the memory for responses is used up";

    /// <summary>The beginning of each message that reports only the loss of a response. Its code is UNAVAILABLE.</summary>
    public const string AppliedText = "etcdserver: the request was applied, but its response cannot be sent";

    /// <summary>The time without progress after which a reservation counts as stalled.</summary>
    public static readonly TimeSpan StallTime = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(20);

    private readonly Func<long> _limit;

    /// <summary>Returns the bytes that the heap has left for streams and watchers.</summary>
    private Func<long> _clientRoom = () => long.MaxValue;

    /// <param name="limit">In bytes.</param>
    public MemoryBudget(long limit, TimeProvider time)
        : this(() => limit, time)
    {
    }

    /// <param name="limit">Returns the current limit in bytes.</param>
    public MemoryBudget(Func<long> limit, TimeProvider time)
    {
        (_limit, Time) = (limit, time);
        Calls = new MemoryPool(limit, time);
        Queues = new MemoryPool(() => QueueLimit, time);
        Admission = new AdmissionQueue(() => QueueLimit, time);
    }

    /// <summary>The limit for the memory that the process may use now.</summary>
    public static long DefaultLimit => LimitFor(ProcessMemory.Heap);

    /// <summary>What cannot wait: open calls, watchers, bytes that have arrived, and responses.</summary>
    public MemoryPool Calls { get; }

    /// <summary>What can be read later or again, such as events. After a refusal, await <see cref="WaitAsync"/>.</summary>
    public MemoryPool Queues { get; }

    /// <summary>Paces requests, so that they do not fill <see cref="Calls"/>.</summary>
    public AdmissionQueue Admission { get; }

    public TimeProvider Time { get; }

    public long Limit => _limit();

    /// <summary>Half of what <see cref="Calls"/> leaves, in bytes. It never closes, because calls may stay forever.</summary>
    public long QueueLimit => Math.Max((Limit - Calls.Used) / 2, Limit / 8);

    /// <summary>No queue or message counts as more bytes than this. So a huge one passes too, but only one at a time.</summary>
    public long LargestQueue => QueueLimit / 2;

    /// <summary>What new calls and their bytes leave free, so that running calls can finish.</summary>
    public long CallHeadroom => Limit / 16;

    /// <summary>What new streams leave free, so that their caller can still make short calls.</summary>
    public long StreamHeadroom => Math.Max(Limit / 8, Math.Max(0, Limit - Calls.Used) - _clientRoom());

    /// <summary>The size of all reservations in bytes.</summary>
    public long Used => Calls.Used + Queues.Used;

    /// <summary>How often a reservation was evicted or could not grow.</summary>
    public long Shortages => Calls.Shortages + Queues.Shortages;

    /// <summary>A third of a heap of this size in bytes, at least 32 MiB. The rest is for keys, the log and garbage.</summary>
    public static long LimitFor(long heap) => Math.Max(32L << 20, heap / 3);

    /// <summary>Creates the budget of a member, which reports to its plan.</summary>
    /// <param name="maxRequest">
    /// In bytes. Such a request always fits. As JSON it may take eight times its size, which fits while the plan has room.
    /// </param>
    public static MemoryBudget Within(HeapPlan heap, long maxRequest)
    {
        long Share() => Math.Max(heap.LimitOf(HeapPart.Calls), 4 * maxRequest);

        // The share falls as the data grows, but streams stay. Other calls must still find room beside them.
        var budget = new MemoryBudget(() => Math.Min(Math.Max(Share(), heap.LastingCalls + (4 * maxRequest)),
            Math.Max(LimitFor(heap.BufferHeap), 16 * maxRequest)), TimeProvider.System)
        {
            _clientRoom = () => heap.ClientRoom,
        };
        heap.Register(HeapPart.Calls, () => budget.Used);
        return budget;
    }

    /// <summary>Pauses before a retry. Meanwhile others free memory, or stall and can be evicted.</summary>
    public Task WaitAsync(CancellationToken cancellation) => Task.Delay(s_retryPause, cancellation);
}
