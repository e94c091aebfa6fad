using System.ComponentModel;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Limits how long slow clients keep read transactions open. While one is open, the database cannot reuse freed pages, so it
/// grows with each write. After two seconds, the rest of the response is copied into memory and the transaction is closed. If the
/// rest is too large for that, or the client is fast, the client may continue as long as it receives at least 1 MiB in ten
/// seconds. If it receives less, its response is ended.
/// </summary>
/// <remarks>It serves callers of <see cref="RangeResult.SendSlowly"/>. The server itself uses
/// <see cref="LongReadLimiter"/>.</remarks>
/// <param name="memory">The total size of all copies in bytes; null for 1/16 of the memory available to the process.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SlowReads(TimeProvider time, long? memory = null)
{
    private const long MinProgress = 1024 * 1024;
    private const long MinMemory = 32 * 1024 * 1024;
    private const long MaxMemory = 1024 * 1024 * 1024;

    /// <summary>The rate in bytes per second above which a client counts as fast, so that its response is not copied.</summary>
    private const double FastClient = 20_000_000;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_copyAfter = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_maxStandstill = TimeSpan.FromSeconds(10);

    private readonly long _memory =
        memory ?? Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 16, MinMemory, MaxMemory);
    private readonly Lock _lock = new();
    private readonly HashSet<Entry> _open = [];
    private ITimer? _timer;
    private bool _isTicking;
    private long _copied;

    /// <summary>
    /// Raised when a read transaction has been open for ten seconds, and when one is ended by force. The arguments are its age
    /// and whether it was ended.
    /// </summary>
    public event Action<TimeSpan, bool>? Reported;

    /// <summary>The age of the oldest read transaction that waits for its client; zero if there is none.</summary>
    public TimeSpan Oldest
    {
        get
        {
            lock (_lock)
            {
                return _open.Count == 0 ? TimeSpan.Zero : _open.Max(entry => time.GetElapsedTime(entry.Begun));
            }
        }
    }

    /// <summary>Registers a response. The returned object must be disposed when the response has ended.</summary>
    /// <param name="end">Ends the client's call. After it returns, nothing more of the response may be written.</param>
    public IDisposable Add(ISlowRead read, Action end)
    {
        var entry = new Entry(this, read, end) { Begun = time.GetTimestamp() };
        entry.Progressed = entry.Begun;
        lock (_lock)
        {
            _open.Add(entry);
            if (!_isTicking)
            {
                _isTicking = true;
                _timer ??= time.CreateTimer(_ => Check(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                _timer.Change(s_interval, s_interval);
            }
        }

        return entry;
    }

    private void Check()
    {
        Entry[] old;
        lock (_lock)
        {
            old = [.. _open.Where(entry => time.GetElapsedTime(entry.Begun) >= s_copyAfter)];
            if (_open.Count == 0)
            {
                _isTicking = false;
                _timer!.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            }
        }

        foreach (Entry entry in old)
        {
            Check(entry);
        }
    }

    private void Check(Entry entry)
    {
        // A fast client soon has the rest, which is not worth the memory of a copy.
        bool isFast = entry.Read.Sent - entry.Sent > FastClient * time.GetElapsedTime(entry.Progressed).TotalSeconds;
        if (!isFast && entry.Read.TryCopyRest(_memory - Volatile.Read(ref _copied)) is { } copied)
        {
            lock (_lock)
            {
                // If the response has ended in the meantime, its copy is already released.
                if (_open.Remove(entry))
                {
                    entry.Copied = copied;
                    _copied += copied;
                }
            }

            return;
        }

        TimeSpan age = time.GetElapsedTime(entry.Begun);
        if (entry.Read.Sent >= entry.Sent + MinProgress)
        {
            entry.Sent = entry.Read.Sent;
            entry.Progressed = time.GetTimestamp();
        }

        bool standsStill = time.GetElapsedTime(entry.Progressed) >= s_maxStandstill;
        if (standsStill)
        {
            entry.End();
            entry.Read.Abandon();
            Remove(entry);
        }

        if (standsStill || (age >= s_maxStandstill && !entry.IsReported))
        {
            entry.IsReported = true;
            Reported?.Invoke(age, standsStill);
        }
    }

    private void Remove(Entry entry)
    {
        lock (_lock)
        {
            _open.Remove(entry);
            _copied -= entry.Copied;
            entry.Copied = 0;
        }
    }

    private sealed class Entry(SlowReads owner, ISlowRead read, Action end) : IDisposable
    {
        public ISlowRead Read => read;

        public required long Begun { get; init; }

        /// <summary>
        /// The timestamp of the last check that found another 1 MiB sent, or of the registration if none has. <see cref="Sent"/>
        /// is the number of bytes that the check found.
        /// </summary>
        public long Progressed { get; set; }

        public long Sent { get; set; }

        /// <summary>The size of the in-memory copy in bytes; 0 while the response is read from the database.</summary>
        public long Copied { get; set; }

        public bool IsReported { get; set; }

        public void End() => end();

        public void Dispose() => owner.Remove(this);
    }
}
