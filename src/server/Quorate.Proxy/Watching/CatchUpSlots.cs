namespace Quorate.Proxy.Watching;

/// <summary>
/// Paces the streams that watchers open at a member until they can share one. After a restart, all watchers would otherwise need
/// their 25 KiB at once. It is thread-safe.
/// </summary>
internal sealed class CatchUpSlots(int count, TimeProvider time)
{
    /// <summary>A slow client may keep its own stream forever. It must not block others.</summary>
    public static readonly TimeSpan MaxHold = TimeSpan.FromSeconds(3);

    private readonly SemaphoreSlim _free = new(count);

    /// <summary>Returns the number of streams that take an eighth of a memory budget of this many bytes.</summary>
    public static int CountFor(long budget) => (int)Math.Min(budget / 8 / (25 << 10), int.MaxValue);

    public async Task<Slot> TakeAsync(CancellationToken cancellation)
    {
        var slot = new Slot(_free, time);
        await _free.WaitAsync(cancellation).ConfigureAwait(false);
        return slot;
    }

    public sealed class Slot(SemaphoreSlim free, TimeProvider time) : IDisposable
    {
        private ITimer? _expiry;
        private bool _isReleased;

        /// <summary>Starts <see cref="MaxHold"/>. While the member is silent, more streams would help nobody.</summary>
        public void NoteResponse() => _expiry ??= time.CreateTimer(_ => Dispose(), null, MaxHold, Timeout.InfiniteTimeSpan);

        public void Dispose()
        {
            if (!Interlocked.Exchange(ref _isReleased, true))
            {
                _expiry?.Dispose();
                free.Release();
            }
        }
    }
}
