namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Limits what a user does in a second on this member. It is a leaky bucket: each call adds its cost to the level, and
/// <c>Role.Max</c> is both the capacity and what drains in a second. A large call overfills it, and later calls wait for that.
/// </summary>
internal abstract class RateLimit(StoredLimit role, TimeProvider time) : ActiveLimit(role)
{
    private readonly long _start = time.GetTimestamp();
    private TimeSpan _updated;
    private long _thisSecond;
    private long _lastSecond;

    /// <summary>The cost of the calls that were admitted in the last whole second.</summary>
    public override long Used
    {
        get
        {
            lock (Gate)
            {
                Drain();
                return _lastSecond;
            }
        }
    }

    protected TimeProvider Time => time;

    /// <summary>Guards <see cref="Level"/> and the protected methods.</summary>
    protected Lock Gate { get; } = new();

    /// <summary>The level at the last call of <see cref="Drain"/>.</summary>
    protected double Level { get; private set; }

    /// <param name="ceiling">The level above which the cost shows only in <see cref="Used"/>.</param>
    protected void Fill(long cost, double ceiling = double.MaxValue)
    {
        Level = Math.Max(Level, Math.Min(Level + cost, ceiling));
        _thisSecond += cost;
    }

    /// <summary>The time until the bucket has drained to a level; null for a limit of 0, which never drains.</summary>
    protected TimeSpan? TimeUntil(double level) =>
        Role.Max is > 0 and long max ? TimeSpan.FromSeconds(Math.Clamp((Level - level) / max, 0.001, int.MaxValue)) : null;

    protected void Drain()
    {
        TimeSpan now = time.GetElapsedTime(_start);
        Level = Math.Max(0, Level - ((now - _updated).TotalSeconds * Role.Max));
        long seconds = (long)now.TotalSeconds - (long)_updated.TotalSeconds;
        if (seconds > 0)
        {
            _lastSecond = seconds == 1 ? _thisSecond : 0;
            _thisSecond = 0;
        }

        _updated = now;
    }
}
