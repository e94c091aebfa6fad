using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// A limit of a user or a prefix that this member enforces, and how much of it is used. When the maximum changes, the same object
/// gets a new <c>Role</c>. The lock of <see cref="TenantLimits"/> guards <see cref="InFlight"/> and the methods that take a
/// reservation.
/// </summary>
internal abstract class ActiveLimit(StoredLimit role)
{
    private long _refusals;

    public StoredLimit Role { get; set; } = role;

    /// <summary>
    /// How much of the limit is used now, in its own unit, such as bytes or leases. Reservations are not included. It is
    /// thread-safe.
    /// </summary>
    public abstract long Used { get; }

    public long Refusals => Volatile.Read(ref _refusals);

    public InFlightWriteWaiter InFlight { get; } = new();

    /// <summary>
    /// The part of the limit that is reserved for requests that this member has admitted, and that are not answered yet or whose
    /// outcome is still unknown. Limits on the write rate and on the number of keys keep their own counts, and leave it 0.
    /// </summary>
    protected long Reserved { get; private set; }

    /// <summary>The end of the text of a refusal, such as "is limited to 10 leases".</summary>
    protected abstract string Rule { get; }

    public virtual LimitReservation ClaimOf(InternalRaftRequest request) =>
        new(this, request.LeaseGrant is null ? CostOfPuts(request, CostOf) : CostOfLease);

    /// <summary>Completes when <see cref="Used"/> is up to date, or when it is not worth waiting longer for that.</summary>
    public virtual Task RefreshAsync() => Task.CompletedTask;

    /// <summary>Whether <see cref="Used"/> may be too low until <see cref="RefreshAsync"/> completes.</summary>
    public virtual bool IsUnknown => false;

    public virtual bool HasRoomFor(LimitReservation claim, InternalRaftRequest request) =>
        Used + Reserved + claim.Cost <= Role.Max;

    /// <summary>
    /// Whether a claim would fit if it were not for the reservations of other requests, so that waiting for those may help.
    /// Reservations can be too high: a write that is applied but not yet answered is also counted in <see cref="Used"/>, and a
    /// transaction may take a branch that puts nothing.
    /// </summary>
    public bool MayGetRoomFor(LimitReservation claim) => Reserved > 0 && Used + claim.Cost <= Role.Max;

    public virtual void Reserve(LimitReservation claim) => Reserved += claim.Cost;

    public virtual void Release(LimitReservation claim) => Reserved -= claim.Cost;

    /// <summary>The time after which a claim fits; null unless time alone makes room.</summary>
    public virtual TimeSpan? WaitFor(LimitReservation claim) => null;

    /// <summary>Completes when the figures for the text of a refusal are known, or are not worth waiting for longer.</summary>
    public virtual Task PrepareRefusalAsync() => Task.CompletedTask;

    /// <summary>Counts a request that is refused because of this limit, and returns the error for its client.</summary>
    /// <param name="wait">The time until the request fits; null if that is not known.</param>
    public EtcdException Refuse(TimeSpan? wait = null)
    {
        Interlocked.Increment(ref _refusals);
        return new EtcdException(StatusCode.ResourceExhausted,
            LimitErrorText.Of($"{(Role.IsOfPrefix ? "prefix" : "user")} \"{Role.SubjectText}\" {Rule}", wait));
    }

    protected virtual long CostOfLease => 0;

    protected virtual long CostOf(PutRequest put) => 0;

    /// <summary>
    /// Returns the most that a request's puts can cost. It calls the function for the puts of both branches of a transaction, but
    /// only the more expensive branch counts.
    /// </summary>
    protected static long CostOfPuts(InternalRaftRequest request, Func<PutRequest, long> costOf) => request switch
    {
        { Put: { } put } => costOf(put),
        { Txn: { } txn } => CostOf(txn, costOf),
        _ => 0,
    };

    /// <summary>Which branch will run is not known before the transaction is applied, so the larger one counts.</summary>
    private static long CostOf(TxnRequest txn, Func<PutRequest, long> costOf) =>
        Math.Max(CostOf(txn.Success, costOf), CostOf(txn.Failure, costOf));

    private static long CostOf(IList<RequestOp> operations, Func<PutRequest, long> costOf)
    {
        long cost = 0;
        for (int index = 0; index < operations.Count; index++)
        {
            cost += operations[index] switch
            {
                { RequestPut: { } put } => costOf(put),
                { RequestTxn: { } txn } => CostOf(txn, costOf),
                _ => 0,
            };
        }

        return cost;
    }
}
