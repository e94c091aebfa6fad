using Quorate.Protocol;

namespace Quorate.Server.Api.Tenants;

/// <summary>Limits the puts and lease grants of a user on this member.</summary>
internal sealed class WriteRateLimit(StoredLimit role, TimeProvider time) : RateLimit(role, time)
{
    protected override string Rule => $"is limited to {Role.Max} writes per second";

    protected override long CostOfLease => 1;

    public override bool HasRoomFor(LimitReservation claim, InternalRaftRequest request)
    {
        lock (Gate)
        {
            Drain();
            return Role.Max > 0 && Level <= HighestLevelFor(claim);
        }
    }

    public override TimeSpan? WaitFor(LimitReservation claim)
    {
        lock (Gate)
        {
            return TimeUntil(HighestLevelFor(claim));
        }
    }

    public override void Reserve(LimitReservation claim)
    {
        lock (Gate)
        {
            Fill(claim.Cost);
        }
    }

    public override void Release(LimitReservation claim)
    {
        // Nothing to release: a write counts against the rate even after it is answered, and the bucket drains only with time.
    }

    protected override long CostOf(PutRequest put) => 1;

    /// <summary>A transaction with more puts than the bucket holds is admitted when the bucket is empty.</summary>
    private long HighestLevelFor(LimitReservation claim) => Math.Max(0, Role.Max - claim.Cost);
}
