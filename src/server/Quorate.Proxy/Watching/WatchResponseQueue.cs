using System.Threading.Channels;
using Quorate.Fairness;
using Quorate.Protocol;

namespace Quorate.Proxy.Watching;

/// <summary>
/// The queue of watch responses for one client, in order. It accepts only what it can charge to the memory budget. An empty queue
/// accepts one response even above its capacity. Further ones are accepted only within the capacity, and while the budget has
/// memory to spare. It is thread-safe.
/// </summary>
/// <param name="capacity">The maximum size of the queued responses in bytes.</param>
/// <param name="evict">Called to end the client's stream when the memory budget takes the queue's memory back.</param>
internal sealed class WatchResponseQueue(long capacity, Account account, Action evict) : IDisposable
{
    /// <summary>The approximate memory in bytes that a response or an event takes beyond its encoded size.</summary>
    private const int Overhead = 200;

    private readonly Lock _lock = new();
    private readonly BudgetedByteCounter _memory = account.CountQueue(evict);
    private readonly Channel<(WatchResponse Response, bool MaySplit, long Size)> _answers =
        Channel.CreateUnbounded<(WatchResponse, bool, long)>(new UnboundedChannelOptions { SingleReader = true });

    /// <summary>
    /// Lets only one caller at a time wait for room, so that sending one response does not wake thousands of watchers.
    /// </summary>
    private readonly SemaphoreSlim _line = new(1, 1);
    private TaskCompletionSource? _room;
    private long _waiting;
    private bool _isDisposed;

    /// <summary>
    /// Whether the writing of a response to the client has begun and has not succeeded, so that the client may have received only
    /// a part of it.
    /// </summary>
    public bool IsSending { get; private set; }

    /// <summary>Adds a response if there is room for it. Otherwise returns false.</summary>
    /// <param name="maySplit">Whether the client accepts a large response in several messages.</param>
    public bool TryAdd(WatchResponse response, bool maySplit)
    {
        long size = response.CalculateSize() + (Overhead * (1L + response.Events.Count));
        lock (_lock)
        {
            if (_isDisposed || (_waiting > 0 && (_waiting + size > capacity || !account.HasSpareMemory))
                || !_memory.TryGrowTo(_waiting + size))
            {
                return false;
            }

            _waiting += size;
            return _answers.Writer.TryWrite((response, maySplit, size));
        }
    }

    /// <summary>Adds a response as soon as there is room for it.</summary>
    public async Task AddAsync(WatchResponse response, bool maySplit, CancellationToken cancellation)
    {
        await _line.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            while (!TryAdd(response, maySplit))
            {
                await (NextSending()?.WaitAsync(cancellation) ?? account.Budget.WaitAsync(cancellation)).ConfigureAwait(false);
            }
        }
        finally
        {
            _line.Release();
        }
    }

    /// <summary>Returns a task that completes when the client has taken a response; null if the queue is empty.</summary>
    public Task? NextSending()
    {
        lock (_lock)
        {
            return _waiting == 0 ? null : (_room ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>
    /// Passes each response, in order, to a function that sends it, until cancelled. A response counts against the capacity and
    /// the memory budget until that function has finished.
    /// </summary>
    public async Task SendAllAsync(Func<WatchResponse, bool, Task> send, CancellationToken cancellation)
    {
        var pace = new LoopPacer(account);
        while (true)
        {
            await SendAsync(await pace.NextAsync(_answers.Reader.ReadAsync(cancellation)).ConfigureAwait(false))
                .ConfigureAwait(false);
        }

        // This is a separate function so that no local variable keeps a sent response in memory while the stream is idle.
        async Task SendAsync((WatchResponse Response, bool MaySplit, long Size) next)
        {
            await pace.StepAsync(next.Size / Overhead);
            IsSending = true;
            await send(next.Response, next.MaySplit).ConfigureAwait(false);
            IsSending = false;
            lock (_lock)
            {
                _memory.ShrinkTo(_waiting -= next.Size);
                _room?.SetResult();
                _room = null;
            }
        }
    }

    /// <inheritdoc cref="BudgetedByteCounter.Touch"/>
    public void Touch() => _memory.Touch();

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _memory.Clear();
            _line.Dispose();
        }
    }
}
