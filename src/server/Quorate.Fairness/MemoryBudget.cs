namespace Quorate.Fairness;

/// <summary>
/// Limits the memory that clients make the server hold, whichever API they use. Open calls and their messages cannot wait, and
/// may take the whole budget. Whatever can wait, namely events and requests that are not yet admitted, gets only a part of the
/// rest. So the server slows down long before it has to refuse a call. It is thread-safe.
/// </summary>
internal sealed class MemoryBudget
{
    /// <summary>The message of a call that had no effect for lack of memory. Its code is RESOURCE_EXHAUSTED.</summary>
    public const string ShortageText =
        "etcdserver: the memory for requests and responses is used up; send fewer or smaller calls";

    /// <summary>The message that replaces <c>ShortageText</c> if the call's write was already applied.</summary>
    public const string LostResponseText = $"{AppliedText}: the memory for responses is used up";

    /// <summary>The beginning of each message that reports only the loss of a response. Its code is UNAVAILABLE.</summary>
    public const string AppliedText = "etcdserver: the request was applied, but its response cannot be sent";

    /// <summary>
    /// A reservation that makes no progress for this long counts as stalled, and may be evicted if another needs its memory,
    /// unless it was created without an eviction action.
    /// </summary>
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
    /// <param name="shortCallRoom">Returns the bytes that the heap has for short calls; null for half of the limit.</param>
    public MemoryBudget(Func<long> limit, TimeProvider time, Func<long>? shortCallRoom = null)
    {
        (_limit, Time) = (limit, time);
        Calls = new MemoryPool(limit, time);
        ShortCalls = new ShortCallLimit(shortCallRoom ?? (() => limit() / 2));
        Queues = new MemoryPool(() => QueueLimit, time);
        Admission = new AdmissionQueue(() => QueueLimit, time);
    }

    /// <summary>The default size of the budget in bytes, derived from the current heap limit of this process.</summary>
    public static long DefaultLimit => LimitFor(ProcessMemory.Heap);

    /// <summary>
    /// The pool for memory that is needed at once: open calls, watchers, bytes that have arrived, and responses.
    /// </summary>
    public MemoryPool Calls { get; }

    /// <summary>
    /// The pool for data that can be read later or again, such as events. After a refusal, await <see cref="WaitAsync"/> and try
    /// again.
    /// </summary>
    public MemoryPool Queues { get; }

    /// <summary>Makes large requests wait before they are read, so that they do not fill <see cref="Calls"/>.</summary>
    public AdmissionQueue Admission { get; }

    public ShortCallLimit ShortCalls { get; }

    public TimeProvider Time { get; }

    public long Limit => _limit();

    /// <summary>
    /// The size of the pool for queues in bytes: half of what <see cref="Calls"/> leaves free. It never falls below an eighth of
    /// the budget, because calls such as streams may hold their memory forever, and events must still flow.
    /// </summary>
    public long QueueLimit => Math.Max((Limit - Calls.Used) / 2, Limit / 8);

    /// <summary>
    /// The most bytes that are charged for one queue or message. A larger one is charged only this much, so it can still pass,
    /// but only one at a time.
    /// </summary>
    public long LargestQueue => QueueLimit / 2;

    /// <summary>
    /// The most bytes that are charged for one response that is in memory as a whole. A larger one can therefore still be sent,
    /// but only one at a time.
    /// </summary>
    public long LargestResponse => Limit / 2;

    /// <summary>The bytes that new calls and their requests must leave free, so that running calls can finish.</summary>
    public long CallHeadroom => Limit / 16;

    /// <summary>
    /// The bytes that new streams must leave free, so that their caller can still make short calls. That is an eighth of the
    /// budget, or more if necessary to keep streams within the room that the heap has left for clients
    /// (<c>HeapPlan.ClientRoom</c>).
    /// </summary>
    public long StreamHeadroom => Math.Max(Limit / 8, Math.Max(0, Limit - Calls.Used) - _clientRoom());

    /// <summary>The bytes reserved in <c>Calls</c> and <c>Queues</c>. Admission tickets are not included.</summary>
    public long Used => Calls.Used + Queues.Used;

    /// <summary>How often memory for a call or a queue was refused or evicted.</summary>
    public long Shortages => Calls.Shortages + Queues.Shortages + ShortCalls.Refusals;

    /// <summary>
    /// Returns the budget for a heap of this size in bytes: a third of it, but at least 32 MiB. The rest is for keys, the log and
    /// garbage.
    /// </summary>
    public static long LimitFor(long heap) => Math.Max(32L << 20, heap / 3);

    /// <summary>
    /// Creates the budget of a member. Its limit follows the member's <c>HeapPlan</c>, to which it reports its use.
    /// </summary>
    /// <param name="maxRequest">
    /// The size of the largest request in bytes. The budget's limit never falls below four times this size. As JSON such a
    /// request may take eight times its size, which fits only while the heap plan leaves that much for calls.
    /// </param>
    public static MemoryBudget Within(HeapPlan heap, long maxRequest)
    {
        long Share() => Math.Max(heap.LimitOf(HeapConsumer.Calls), 4 * maxRequest);

        // The budget's share of the heap falls as the data grows, but open streams keep their memory. So keep the limit above
        // what they hold, or no other call would find room.
        long Planned() => Math.Min(Math.Max(Share(), heap.LastingCalls + (4 * maxRequest)),
            Math.Max(LimitFor(heap.BufferHeap), 16 * maxRequest));

        // Every call and event reads the limit several times, so it is computed only when the plan asks for that. It is then out
        // of date by at most one tick or batch of changes. New streams, which stay, are checked against the current room.
        long limit = Planned();
        heap.ResizeBudget = () => Volatile.Write(ref limit, Planned());
        var budget = new MemoryBudget(() => Volatile.Read(ref limit), TimeProvider.System, () => heap.ShortCallRoom)
        {
            _clientRoom = () => heap.ClientRoom,
        };
        heap.Register(HeapConsumer.Calls, () => budget.Used);
        return budget;
    }

    /// <summary>
    /// Pauses briefly before a refused reservation is tried again. Meanwhile other callers may free memory, or their reservations
    /// may stall and so become evictable.
    /// </summary>
    public Task WaitAsync(CancellationToken cancellation) => Task.Delay(s_retryPause, cancellation);
}
