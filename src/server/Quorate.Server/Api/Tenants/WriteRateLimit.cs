using Quorate.Protocol;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Limits the puts and lease grants of a user on this member. It is a leaky bucket: each write adds one to its level, and
/// <c>Role.Max</c> is both its capacity and what drains from it in a second.
/// </summary>
internal sealed class WriteRateLimit(StoredLimit role, TimeProvider time) : ActiveLimit(role)
{
    private readonly Lock _lock = new();
    private readonly long _start = time.GetTimestamp();
    private TimeSpan _updated;
    private double _level;
    private long _thisSecond;
    private long _lastSecond;

    /// <summary>The writes that were admitted in the last whole second.</summary>
    public override long Used
    {
        get
        {
            lock (_lock)
            {
                Advance();
                return _lastSecond;
            }
        }
    }

    protected override string Rule => $"is limited to {Role.Max} {EtcdErrors.RateUnit}";

    protected override long CostOfLease => 1;

    /// <summary>
    /// Whether the bucket has room for the request's writes. A transaction with more puts than the whole bucket holds would never
    /// fit, so it is admitted when the bucket is empty.
    /// </summary>
    public override bool HasRoomFor(LimitReservation claim, InternalRaftRequest request)
    {
        lock (_lock)
        {
            Advance();
            return Role.Max > 0 && (_level == 0 || _level + claim.Cost <= Role.Max);
        }
    }

    public override void Reserve(LimitReservation claim)
    {
        lock (_lock)
        {
            _level += claim.Cost;
            _thisSecond += claim.Cost;
        }
    }

    public override void Release(LimitReservation claim)
    {
        // Nothing to release: a write counts against the rate even after it is answered, and the bucket drains only with time.
    }

    protected override long CostOf(PutRequest put) => 1;

    private void Advance()
    {
        TimeSpan now = time.GetElapsedTime(_start);
        _level = Math.Max(0, _level - ((now - _updated).TotalSeconds * Role.Max));
        long seconds = (long)now.TotalSeconds - (long)_updated.TotalSeconds;
        if (seconds > 0)
        {
            _lastSecond = seconds == 1 ? _thisSecond : 0;
            _thisSecond = 0;
        }

        _updated = now;
    }
}
