namespace Quorate.Storage.Files;

/// <summary>
/// Counts the disk space that accepted changes will need, from their acceptance until they are committed and the measured free
/// space reflects them. It is thread-safe.
/// </summary>
internal sealed class PendingWriteDiskSpace
{
    private readonly Lock _lock = new();
    private long _inFlight;

    /// <summary>
    /// The bytes of applied changes that may not be committed yet. <c>New</c> counts those applied since the last commit ended.
    /// <c>Old</c> counts those applied in the period before, which may have come too late for that commit.
    /// </summary>
    private (long New, long Old) _applied;

    /// <summary>
    /// Claims disk space for a change. Returns null if this claim and the existing ones together would exceed the limit. Dispose
    /// the result when the change is applied.
    /// </summary>
    public IDisposable? TryAdd(long bytes, long limit)
    {
        lock (_lock)
        {
            if (bytes > 0 && _inFlight + _applied.New + _applied.Old + bytes > limit)
            {
                return null;
            }

            _inFlight += bytes;
            return new Claim(this, bytes);
        }
    }

    /// <summary>
    /// Forgets the claims that are certainly committed by now. Call it after each commit, and at intervals while there is nothing
    /// to commit.
    /// </summary>
    public void Settle()
    {
        lock (_lock)
        {
            _applied = (0, _applied.New);
        }
    }

    private sealed class Claim(PendingWriteDiskSpace claims, long bytes) : IDisposable
    {
        public void Dispose()
        {
            lock (claims._lock)
            {
                claims._inFlight -= bytes;
                claims._applied.New += bytes;
            }
        }
    }
}
