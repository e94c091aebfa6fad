namespace Quorate.Storage.Files;

/// <summary>Counts the bytes that changes in flight will take, until the free space shows them. It is thread-safe.</summary>
internal sealed class SpaceClaims
{
    private readonly Lock _lock = new();
    private long _inFlight;

    /// <summary>The changes that were applied since the last commit ended, and those that it may have missed.</summary>
    private (long New, long Old) _applied;

    /// <summary>Returns null if all claims would exceed the limit. Dispose the result when the change is applied.</summary>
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

    /// <summary>Call it after each commit, and now and then while there is nothing to commit.</summary>
    public void Settle()
    {
        lock (_lock)
        {
            _applied = (0, _applied.New);
        }
    }

    private sealed class Claim(SpaceClaims claims, long bytes) : IDisposable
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
