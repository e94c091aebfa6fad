using Quorate.Mvcc.Reading;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Limits the bytes of the key-value pairs that this member returns to a user. A response of any size is admitted while the
/// bucket is not full. It is thread-safe.
/// </summary>
internal sealed class ReadRateLimit(StoredLimit role, TimeProvider time) : RateLimit(role, time)
{
    /// <summary>
    /// A response with at most one pair is never refused below this size: 4 KiB, and the most that a pair's revisions, lease and
    /// encoding add. Locks, elections and health checks read like that, and Go's waiting mutex gives up at any error.
    /// </summary>
    private const int SmallSize = 4096 + 64;

    /// <summary>A refusal that follows another within this time is delayed by <see cref="s_delay"/>.</summary>
    private static readonly TimeSpan s_repetition = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_delay = TimeSpan.FromMilliseconds(20);

    private long? _lastRefusal;

    /// <summary>The time since a read was refused; null if none was.</summary>
    public TimeSpan? SinceRefusal
    {
        get
        {
            lock (Gate)
            {
                return _lastRefusal is { } last ? Time.GetElapsedTime(last) : null;
            }
        }
    }

    protected override string Rule => $"is limited to {Role.Max} read bytes per second";

    /// <summary>
    /// Refuses a response that is still being planned, as soon as it is known not to be small. That spares the rest of the work.
    /// </summary>
    public void Check(LazyResponse response)
    {
        if (!IsSmall(response.Totals))
        {
            lock (Gate)
            {
                ThrowIfFull();
            }
        }
    }

    /// <summary>
    /// Counts or refuses a planned response. Both happen under one lock, so that concurrent reads cannot all take the same room.
    /// </summary>
    /// <param name="mayRefuse">False for a transaction that can write, which has been applied by now.</param>
    public void Admit(LazyResponse response, bool mayRefuse)
    {
        (long Count, long Size) totals = response.Totals;
        lock (Gate)
        {
            Drain();
            if (IsSmall(totals))
            {
                // Nothing slows small reads down, so they never fill the bucket. Otherwise they could starve all larger ones.
                Fill(totals.Size, ceiling: Role.Max - 1);
                return;
            }

            if (mayRefuse)
            {
                ThrowIfFull();
            }

            // The debt is at most one response, even after many that could not be refused.
            Fill(totals.Size, ceiling: (double)Role.Max + totals.Size);
        }
    }

    /// <summary>
    /// Notes a refusal, and completes when it is to be sent. A client that retries at once would otherwise keep the members as
    /// busy with its refused calls as it did with its lists.
    /// </summary>
    public Task PaceRefusalAsync()
    {
        lock (Gate)
        {
            bool isRepeated = SinceRefusal < s_repetition;
            _lastRefusal = Time.GetTimestamp();
            return isRepeated ? Task.Delay(s_delay, Time) : Task.CompletedTask;
        }
    }

    private static bool IsSmall((long Count, long Size) totals) => totals is { Count: <= 1, Size: < SmallSize };

    private void ThrowIfFull()
    {
        Drain();
        if (Level >= Role.Max)
        {
            throw Refuse(TimeUntil(Role.Max - 1));
        }
    }
}
