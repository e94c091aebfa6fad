namespace Quorate.Proxy.Watching;

/// <summary>
/// Limits how many watchers at a time have a stream of their own to a member, which each needs until it can join a shared watch.
/// After a restart of the proxy, all watchers would otherwise open such a stream at once, and each takes about 25 KiB. It is
/// thread-safe.
/// </summary>
internal sealed class CatchUpSlots(int count, TimeProvider time)
{
    /// <summary>
    /// How long a watcher keeps its slot after the member's first response. The watcher of a slow client may never catch up, and
    /// must not block the others for that long.
    /// </summary>
    public static readonly TimeSpan MaxHold = TimeSpan.FromSeconds(3);

    private readonly SemaphoreSlim _free = new(count);

    /// <summary>
    /// Returns the number of slots for a memory budget of this many bytes: as many streams of 25 KiB as fit into an eighth of it.
    /// </summary>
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

        /// <summary>
        /// Starts the timer that frees the slot after <see cref="MaxHold"/>. A watcher calls this for each response of the
        /// member, and only the first call counts. The timer does not run before that, because while the member is silent,
        /// opening more streams to it would help nobody.
        /// </summary>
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
