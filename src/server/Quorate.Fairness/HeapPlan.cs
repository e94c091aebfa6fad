namespace Quorate.Fairness;

/// <summary>
/// Divides the heap of a member among its parts. Each <see cref="HeapConsumer"/> reports what it holds, and may take a share of
/// what the parts before it leave free. So the parts together fit, and buffers shrink as the data grows. The data itself (keys,
/// leases, users and roles) cannot shrink on demand. The limit on the data leaves the room that the member needs to keep
/// working. This class is thread-safe.
/// </summary>
/// <remarks>
/// Sizes are counted and not measured, because the collector's figures include garbage, and the objects of a hosting program.
/// </remarks>
/// <param name="heap">Returns the limit of the heap in bytes; null for that of this process.</param>
/// <param name="memory">The size of a container for which to size the buffers, in bytes; 0 for the actual one.</param>
/// <param name="container">Returns the memory of the container or the host in bytes; null for that of this process.</param>
internal sealed class HeapPlan(Func<long>? heap = null, long memory = 0, Func<long>? container = null)
{
    /// <summary>Clients may always hold this many bytes, so that a full member can still be reached and emptied.</summary>
    public const long LeastClientBytes = 8 * MiB;

    /// <summary>The bytes of rows that one log entry can write even when the data is at its limit.</summary>
    private const long UsualWrite = MiB;

    /// <summary>
    /// How often the rows of a large entry can be in memory if such entries follow each other: twice in the batch that is being
    /// committed, once in the next batch, and once as encoded pages.
    /// </summary>
    private const int WriteCopies = 4;

    private const long MiB = 1 << 20;

    /// <summary>The bytes of heap that an idle member holds, including the garbage collector's own tables.</summary>
    private const long BaseBytes = 12 * MiB;

    /// <summary>The bytes of its container's memory that a busy process needs in addition to data and clients.</summary>
    private const long ContainerBaseBytes = 48 * MiB;

    /// <summary>
    /// The bytes by which clients that are already connected may exceed <see cref="ContainerRoom"/> before some are disconnected.
    /// </summary>
    private const long ContainerMargin = 16 * MiB;

    /// <summary>
    /// <c>HeapConsumer.OldStates</c> and <c>HeapConsumer.Events</c> may each keep <see cref="BufferHeap"/> divided by this
    /// number, and less when the heap is nearly full.
    /// </summary>
    private const int HistoryDivisor = 6;

    /// <summary>
    /// While this many bytes are free, requests use the figures of the last <see cref="FitClients"/>, because adding up counters
    /// that other threads keep changing is slow. The figures are about one tick or batch of changes old. The alarm and the check
    /// of large writes always use current figures, and so does everything else when there is less room.
    /// </summary>
    private const long AmpleRoom = 256 * MiB;

    private readonly Func<long>?[] _sizes = new Func<long>?[(int)HeapConsumer.Events + 1];
    private readonly long[] _recentLimits = new long[(int)HeapConsumer.Events + 1];
    private volatile bool _hasAmpleRoom;

    public long Heap => heap?.Invoke() ?? ProcessMemory.Heap;

    /// <summary>
    /// The heap size in bytes from which the limits of buffers are derived. If a memory size was configured, it is the heap of a
    /// container of that size (three quarters of at least 128 MiB), but no more than the real heap. Without a configured size, it
    /// is the real heap.
    /// </summary>
    public long BufferHeap => memory > 0 ? Math.Min(Heap, HeapOf(memory)) : Heap;

    /// <summary>The bytes of keys, leases, users and roles.</summary>
    public long DataBytes => SizeBefore(HeapConsumer.Tokens);

    /// <summary>
    /// The bytes of data that this member can hold. Connected clients do not lower this limit: they can move to another member,
    /// whereas every member must hold all data. No release may lower this limit, or its upgrade could stop all writes.
    /// </summary>
    public long DataLimit => Math.Max(Heap / 12, Usable - WorkingRoom);

    /// <summary>The bytes of data beyond which this member would soon run out of memory.</summary>
    public long DataCapacity => DataLimit + (DataLimit / 20);

    /// <summary>
    /// The bytes of a key index that is being loaded. They reduce the room for clients already during the loading, so that the
    /// complete index will fit.
    /// </summary>
    public long LoadingBytes { get; set; }

    /// <summary>
    /// The bytes that the data of a snapshot is expected to take once it is installed; 0 if none is being installed. Calls and
    /// log entries must leave this room free from the start, because they keep their memory until the installation has ended.
    /// </summary>
    public long IncomingBytes { get; set; }

    /// <summary>The bytes of connections, streams and watchers on the heap.</summary>
    public long ClientBytes => SizeOf(HeapConsumer.Connections) + SizeOf(HeapConsumer.Watchers) + LastingCalls;

    /// <summary>
    /// The bytes of heap that further clients may take. If it is negative, <see cref="ShedClients"/> must be called.
    /// </summary>
    /// <remarks>
    /// TLS connections also hold memory outside the heap, which must fit into the container too. The container's room for clients
    /// is then divided between the heap and that memory, in the ratio in which clients use them now.
    /// </remarks>
    public long ClientRoom => (NativeBytes() is > 0 and long native
        ? Math.Min(ClientLimit, Math.Max(LeastClientBytes,
            (long)((double)(ContainerRoom + ContainerMargin) * ClientBytes / (ClientBytes + native))))
        : ClientLimit) - ClientBytes;

    /// <summary>
    /// The bytes of the container's memory that remain for clients beside the data, on the heap and outside it.
    /// </summary>
    public long ContainerRoom => (container?.Invoke() ?? ProcessMemory.Total) - ContainerBaseBytes - DataBytes - LoadingBytes;

    /// <summary>The bytes that all short calls may hold together: half of what the data and the clients leave free.</summary>
    public long ShortCallRoom => (RoomFor(HeapConsumer.Calls) - LastingCalls) / 2;

    /// <summary>Begins to close connections until the rest fit. It does not block.</summary>
    public Action ShedClients { get; set; } = () => { };

    /// <summary>Makes the <see cref="MemoryBudget"/> compute its limit again.</summary>
    public Action ResizeBudget { get; set; } = () => { };

    /// <summary>Returns the bytes that OpenSSL holds for connections, outside the heap.</summary>
    public Func<long> NativeBytes { get; set; } = () => 0;

    /// <summary>Returns the bytes of open streams, which are a part of <see cref="HeapConsumer.Calls"/>.</summary>
    public Func<long> StreamBytes { get; set; } = () => 0;

    /// <summary>
    /// The bytes of data that a quorum of the running voters can hold. It is <see cref="DataLimit"/> until it is set.
    /// </summary>
    public long QuorumLimit { get => field > 0 ? field : DataLimit; set; }

    /// <summary>
    /// The share that the data takes of its room here or, if that is less, on a quorum. The key index is packed by this figure,
    /// so that its size is comparable with those of the quorum when that matters.
    /// </summary>
    public double Fullness => (double)DataBytes / Math.Min(DataLimit, QuorumLimit);

    /// <summary>Whether the data has reached <see cref="QuorumLimit"/>.</summary>
    public bool IsFull => !_hasAmpleRoom && DataBytes >= QuorumLimit;

    /// <summary>The most bytes of rows for which a quorum has room while it applies one log entry.</summary>
    public long LargestWrite => UsualWrite + (Math.Max(0, QuorumLimit - DataBytes) / WriteCopies);

    /// <summary>
    /// The most bytes of log entries with which the member can still start and apply them. This is more than twice the
    /// uncommitted entries of a Quorate leader with the same memory and data.
    /// </summary>
    public long LargestLog => Math.Max(WorkingRoom, Usable - DataBytes) / 4 * 3;

    /// <summary>
    /// The bytes outside the heap that may be used to sort rows while a key index is built. This is less than a tenth of a
    /// container's memory.
    /// </summary>
    public long SortingBytes => Math.Max(Heap / 16, (Heap / 8) - (6 * MiB));

    /// <summary>The bytes that the index of a snapshot may take beside the present data and all buffers.</summary>
    public long RoomForSecondIndex =>
        Math.Min(ClientRoom, DataLimit - DataBytes - (SizeBefore(HeapConsumer.Events + 1) - SizeBefore(HeapConsumer.Calls)));

    /// <summary>
    /// The bytes that all parts may hold together. The garbage collector needs the rest of the heap to work in.
    /// </summary>
    private long Usable => Heap - YoungGeneration.ReserveOf(Heap, heap is null ? YoungGeneration.Bytes : 0) - BaseBytes;

    private long ClientLimit => Math.Max(LeastClientBytes, RoomFor(HeapConsumer.Connections) - LoadingBytes - (WorkingRoom / 2));

    /// <summary>The room kept for <see cref="IncomingBytes"/>. That is an estimate, so it spares the working room.</summary>
    private long IncomingReserve => IncomingBytes is > 0 and long bytes
        ? Math.Clamp(Usable - SizeBefore(HeapConsumer.Calls) - LastingCalls - WorkingRoom, 0, bytes)
        : 0;

    /// <summary>The bytes that must remain for all other parts when the data is at its limit.</summary>
    private long WorkingRoom => (8 * MiB) + (Heap / 24);

    /// <summary>
    /// The bytes that open streams and watchers hold, apart from those counted in <see cref="HeapConsumer.Watchers"/>.
    /// </summary>
    public long LastingCalls => StreamBytes() + RestOfWatchers(SizeOf(HeapConsumer.Watchers));

    /// <summary>
    /// Returns the bytes that watchers take beyond the given ones in <see cref="HeapConsumer.Watchers"/>, which are half of their
    /// size. The other half is charged to the memory budget, and the entries that route events to them take about another
    /// quarter. These three quarters are one and a half times the given bytes.
    /// </summary>
    public static long RestOfWatchers(long bytes) => bytes / 2 * 3;

    /// <summary>Returns the heap of a container with this many bytes, or of the smallest one in which a member works.</summary>
    public static long HeapOf(long container) => Math.Max(container, 128 * MiB) / 4 * 3;

    /// <summary>Returns the bytes that must be free below the data's limit for one entry to write rows of this size.</summary>
    public static long RoomToWrite(long bytes) => WriteCopies * Math.Max(0, bytes - UsualWrite);

    /// <param name="size">Returns the part's bytes. Any thread calls it, also under locks, so it must only read fields.</param>
    public void Register(HeapConsumer part, Func<long> size) => _sizes[(int)part] = size;

    /// <summary>
    /// Computes the limits again, and closes client connections if they no longer fit into the heap. It is called at each tick of
    /// the member, and between ticks as the data or the connections grow.
    /// </summary>
    public void FitClients()
    {
        for (HeapConsumer part = HeapConsumer.Batches; part <= HeapConsumer.Events; part++)
        {
            _recentLimits[(int)part] = CurrentLimitOf(part);
        }

        _hasAmpleRoom = Math.Min(RoomFor(HeapConsumer.Events), QuorumLimit - DataBytes) - LoadingBytes >= AmpleRoom;
        ResizeBudget();
        if (ClientRoom < 0)
        {
            ShedClients();
        }
    }

    public long SizeOf(HeapConsumer part) => _sizes[(int)part]?.Invoke() ?? 0;

    /// <summary>Returns the bytes that the earlier parts leave free.</summary>
    public long RoomFor(HeapConsumer part) => Usable - SizeBefore(part) - (part >= HeapConsumer.Calls ? IncomingReserve : 0);

    /// <summary>
    /// Returns the bytes that a part may hold now: a share of what the earlier parts leave free. Most parts also have a minimum
    /// that lets them make progress, or a maximum beyond which more is not useful. Throws for the data and for watchers, which
    /// have no limit of their own.
    /// </summary>
    public long LimitOf(HeapConsumer part) =>
        _hasAmpleRoom && part >= HeapConsumer.Batches ? _recentLimits[(int)part] : CurrentLimitOf(part);

    private long CurrentLimitOf(HeapConsumer part) => part switch
    {
        HeapConsumer.Tokens => Between(2 * MiB, (RoomFor(part) - ClientBytes) / 3, BufferHeap / 8),

        // This limit covers connections and their streams. It is below ClientLimit, so new connections have to wait before any
        // existing one is closed, unless watchers fill the difference. The second term leaves a third of the heap for calls.
        HeapConsumer.Connections => Math.Min(ClientLimit / 9 * 8, (Heap - BaseBytes) / 3 * 2),

        // Half of the bytes of users and roles are a reserve for installing a snapshot. Calls borrow enough of it to list all
        // names, of which each byte counts six times. Neither a backup nor an operator who must delete some could work otherwise.
        HeapConsumer.Calls => (RoomFor(part) / 3 * 2) + (SizeOf(HeapConsumer.Users) / 6),
        HeapConsumer.Batches => Math.Max(4 * MiB, RoomFor(part) / 2),
        HeapConsumer.Log => Between(4 * MiB, RoomFor(part) / 3 * 2, Math.Max(BufferHeap / 3, 64 * MiB)),
        HeapConsumer.OldStates or HeapConsumer.Events => Between(2 * MiB, RoomFor(part) / 2, BufferHeap / HistoryDivisor),
        _ => throw new ArgumentOutOfRangeException(nameof(part), "the part has no limit of its own"),
    };

    private static long Between(long least, long share, long most) => Math.Max(least, Math.Min(share, most));

    private long SizeBefore(HeapConsumer end)
    {
        long size = 0;
        for (HeapConsumer part = HeapConsumer.Keys; part < end; part++)
        {
            size += SizeOf(part);
        }

        return size;
    }
}
