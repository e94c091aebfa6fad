using System.Diagnostics;
using Grpc.Core;
using Quorate.Fairness;

namespace Quorate.Http.Callers;

/// <summary>
/// What every call of a client has, whether it arrived as gRPC or as JSON: an account, a deadline and a cancellation. It creates
/// expensive parts only when they are used.
/// </summary>
/// <param name="timeout">The time from now until the deadline; null if there is none.</param>
internal abstract class ClientCall(CallMemory memory, TimeSpan? timeout) : ServerCallContext, IQueuedCall, IDisposable
{
    /// <summary>
    /// Timers count in coarse ticks, and so can fire this much too early. A call must not be reset before its deadline, because
    /// its client would report that as a cancellation.
    /// </summary>
    private static readonly TimeSpan s_timerTick = TimeSpan.FromMilliseconds(16);

    private CancellationTokenSource? _ended;
    private CancellationTokenSource? _stopping;
    private long _proposed;
    private long _committed;
    private long _applied;
    private bool _isAdmittedUntilEncoded;

    /// <summary>
    /// Raised when a piece of a response has been passed to the client's connection, which happens only as fast as the client
    /// reads. Whoever reserves memory for responses subscribes to it, so that the budget does not take a slow client for a
    /// stalled one. Handlers may run under the lock of a connection.
    /// </summary>
    public event Action? Progressed;

    /// <summary>The account that the call's time and memory are charged to.</summary>
    public Account Account => memory.Account;

    public CallMemory Memory => memory;

    public Caller Caller { get; set; } = memory.Caller;

    /// <summary>The request of a method that takes a single one; null until it is parsed.</summary>
    public object? Request { get; set; }

    /// <summary>
    /// The request that this call last tried to propose to the Raft log, even if it was refused; null if there was none.
    /// </summary>
    public object? Proposal { get; private set; }

    /// <summary>
    /// The result of applying <see cref="Proposal"/>, or the result of the call's read if it proposes nothing; null until there
    /// is one.
    /// </summary>
    public object? Result { get; set; }

    /// <summary>The bytes of the call's request messages so far, in protobuf's format. Only a member counts them.</summary>
    public long RequestBytes { get; set; }

    /// <summary>The bytes of the call's response messages so far, in protobuf's format. Only a member counts them.</summary>
    public long ResponseBytes { get; set; }

    /// <summary>
    /// The job through which the call's expensive work gets turns of the fair scheduler. It is created on first use. Only one
    /// flow of control may use it at a time.
    /// </summary>
    public Job Job => field ??= Account.StartJob();

    /// <summary>The time at which the call started, as a <see cref="Stopwatch"/> timestamp.</summary>
    public long Start { get; } = Stopwatch.GetTimestamp();

    /// <summary>Whether the call was aborted, as when its client cancels it or disconnects, or its deadline has passed.</summary>
    public bool IsCancelled => IsAborted || IsPastDeadline;

    public bool IsPastDeadline => timeout is not null && TimeLeft <= TimeSpan.Zero;

    /// <summary>
    /// A token that is returned as the call's cancellation token instead of its own; the default value for none. It must be
    /// linked to the token that it replaces, or the call would miss its cancellation and its deadline.
    /// </summary>
    public CancellationToken TokenOverride { get; set; }

    /// <summary>
    /// Cancelled when the server shuts down and tells the call's HTTP/2 connection to accept no more calls. It is never cancelled
    /// for a call on a connection that Kestrel serves.
    /// </summary>
    public CancellationToken Stopping => StoppingSource.Token;

    public bool RespondsQuickly { get; set; }

    /// <summary>Whether the call itself waits for the server's other calls to finish, so that it must not be counted.</summary>
    public bool AwaitsOtherCalls { get; set; }

    public bool NeedsOutcome { get; set; }

    /// <summary>
    /// Whether a write of the call was applied. A later shortage of memory must then be reported as a lost response, and not as a
    /// refusal.
    /// </summary>
    public bool HasWritten { get; set; }

    /// <summary>Cancelled when the client cancels the call, its connection ends, or the server aborts the request.</summary>
    protected abstract CancellationToken Aborted { get; }

    /// <summary>Whether <see cref="Aborted"/> is cancelled.</summary>
    protected virtual bool IsAborted => Aborted.IsCancellationRequested;

    /// <summary>
    /// The deadline as wall-clock time. It is computed from the monotonic clock at each use, so the time that remains stays right
    /// when the wall clock is adjusted.
    /// </summary>
    protected sealed override DateTime DeadlineCore => timeout is null ? DateTime.MaxValue : DateTime.UtcNow + TimeLeft;

    protected sealed override CancellationToken CancellationTokenCore => TokenOverride.CanBeCanceled ? TokenOverride : OwnToken;

    protected sealed override Status StatusCore { get; set; }

    protected sealed override WriteOptions? WriteOptionsCore { get; set; }

    protected sealed override AuthContext AuthContextCore => new(null, []);

    private CancellationTokenSource StoppingSource => LazyInitializer.EnsureInitialized(ref _stopping, static () => new());

    private CancellationToken OwnToken => timeout is null ? Aborted : (Volatile.Read(ref _ended) ?? StartTimer()).Token;

    private TimeSpan TimeLeft => timeout!.Value - Stopwatch.GetElapsedTime(Start);

    /// <summary>Returns a metadata value by its lower-case name; null if it is missing.</summary>
    public abstract string? MetadataOf(string name);

    /// <exception cref="OperationCanceledException">The client has cancelled the call, or its deadline has passed.</exception>
    public void ThrowIfCancelled()
    {
        if (IsCancelled)
        {
            throw new OperationCanceledException("the call has ended");
        }
    }

    /// <summary>Waits until the call may take this many bytes.</summary>
    /// <exception cref="OperationCanceledException">The client has cancelled the call, or its deadline has passed.</exception>
    public Task AdmitAsync(long bytes) =>
        memory.AdmitAsync(bytes) is { IsCompleted: false } waiting ? waiting.WaitAsync(CancellationToken) : Task.CompletedTask;

    /// <summary>
    /// Like <see cref="AdmitAsync"/>, for a response that is built in memory. The admission ends with <see cref="NoteEncoded"/>,
    /// so that no other call waits for a slow reader.
    /// </summary>
    public Task AdmitUntilEncodedAsync(long bytes)
    {
        _isAdmittedUntilEncoded = true;
        return AdmitAsync(bytes);
    }

    /// <summary>Throws if the budget has no room for a response of this size, so that it is not encoded in vain.</summary>
    public void CheckRoomForResponse(long size)
    {
        using Reservation trial = Account.Reserve(evict: null);
        if (!trial.TryAdd(Math.Min(size, Account.Budget.LargestResponse)))
        {
            throw MemoryBudgetError.Error();
        }
    }

    /// <summary>Records that the response is encoded, and that the budget counts it.</summary>
    public void NoteEncoded()
    {
        if (_isAdmittedUntilEncoded)
        {
            memory.ReturnTicket();
        }
    }

    public void NoteProposal(object proposal) => (Proposal, Result, _proposed, _committed, _applied) = (proposal, null, 0, 0, 0);

    public void NoteApplied(object result) => (Result, HasWritten) = (result, true);

    public void Reached(WritePhase phase, long timestamp) => _ = phase switch
    {
        WritePhase.Proposed => _proposed = timestamp,
        WritePhase.Committed => _committed = timestamp,
        _ => _applied = timestamp,
    };

    /// <summary>
    /// Returns how long the call's last proposal took from the start of the call until it was proposed, from then until it was
    /// committed, and from then until it was applied; all zero without a proposal. A phase that is not finished counts until
    /// <paramref name="now"/>.
    /// </summary>
    public (TimeSpan Queue, TimeSpan Commit, TimeSpan Apply) PhasesAt(long now)
    {
        if (Proposal is null)
        {
            return default;
        }

        long applied = Within(_applied, now), committed = Within(_committed, applied), proposed = Within(_proposed, committed);
        return (Stopwatch.GetElapsedTime(Start, proposed), Stopwatch.GetElapsedTime(proposed, committed),
            Stopwatch.GetElapsedTime(committed, applied));

        long Within(long timestamp, long next) => timestamp == 0 ? next : Math.Max(Start, Math.Min(timestamp, next));
    }

    /// <summary>Raises <see cref="Progressed"/>.</summary>
    public void NoteProgress() => Progressed?.Invoke();

    /// <summary>Cancels <see cref="Stopping"/>.</summary>
    public void NoteStopping() => StoppingSource.Cancel();

    public virtual void Dispose() => _ended?.Dispose();

    protected sealed override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected sealed override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException();

    /// <summary>
    /// Creates the token source that is cancelled at the deadline or when the call is aborted. This is done only on demand,
    /// because most calls end without anyone asking for their token.
    /// </summary>
    private CancellationTokenSource StartTimer()
    {
        var source = CancellationTokenSource.CreateLinkedTokenSource(Aborted);
        source.CancelAfter(IsPastDeadline ? TimeSpan.Zero : TimeSpan.FromTicks(Math.Max(TimeLeft.Ticks, 0)) + s_timerTick);
        if (Interlocked.CompareExchange(ref _ended, source, null) is not { } first)
        {
            return source;
        }

        source.Dispose();
        return first;
    }
}
