using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;

namespace Quorate.Proxy.Api;

/// <summary>
/// A separate set of connections to the members, with wide HTTP/2 stream windows, which speed up large responses from distant
/// members. It is separate because .NET sets the window size only for a whole connection. A call may use these connections only
/// if the budget can spare its whole window, so a slow client costs no uncounted memory. Other calls do not wait, but use the
/// ordinary connections. It is thread-safe.
/// </summary>
internal sealed class WideWindowConnectionPool(EtcdClient client, Account account)
{
    /// <summary>
    /// All wide windows together get at most an eighth of the budget. One window of 4 MiB carries 80 MB/s at a round trip of 50
    /// ms.
    /// </summary>
    private const int ListBudgetDivisor = 8;

    private int _calls;

    public EtcdClient Client => client;

    private long ListAllowance => account.Budget.Limit / ListBudgetDivisor;

    /// <summary>
    /// Reserves memory for one wide window until the result is disposed. Returns null if the request cannot have a large response
    /// or there is no room, and the call must then use the ordinary connections.
    /// </summary>
    public IDisposable? TryEnter(object? request) => TryReserve(AllowanceFor(request));

    /// <summary>
    /// Reserves memory for the wide window of a snapshot or a streamed range, until the result is disposed. Returns null if there
    /// is no room.
    /// </summary>
    public IDisposable? TryEnterStream() => TryReserve(ListAllowance);

    private Place? TryReserve(long allowance)
    {
        MemoryBudget budget = account.Budget;
        if (allowance == 0 || budget.Used + UpstreamWindowSizes.Wide > budget.Limit / 4 * 3)
        {
            return null;
        }

        // The window needs no eviction of its own. The budget can evict the call's response, which ends the call and so frees the
        // window.
        Reservation window = account.Reserve(evict: null);
        var place = new Place(this, window);
        if (Interlocked.Increment(ref _calls) <= allowance / UpstreamWindowSizes.Wide && window.TryAdd(UpstreamWindowSizes.Wide))
        {
            return place;
        }

        place.Dispose();
        return null;
    }

    /// <summary>
    /// Returns how many bytes all wide windows together may take if this request is to get one. Reads of single keys get a lower
    /// allowance, so that they leave room for reads of ranges. It is 0 for a request that never gets a wide window.
    /// </summary>
    private long AllowanceFor(object? request) => request switch
    {
        RangeRequest { CountOnly: true } => 0,
        RangeRequest { RangeEnd.IsEmpty: true } => ListAllowance / 2,
        RangeRequest or DeleteRangeRequest { PrevKv: true, RangeEnd.IsEmpty: false } => ListAllowance,
        TxnRequest txn => txn.Success.Concat(txn.Failure).Select(AllowanceFor).DefaultIfEmpty().Max(),
        RequestOp step => AllowanceFor(step.RequestRange ?? step.RequestDeleteRange ?? (object?)step.RequestTxn),
        _ => 0,
    };

    private sealed class Place(WideWindowConnectionPool lane, Reservation window) : IDisposable
    {
        public void Dispose()
        {
            window.Dispose();
            Interlocked.Decrement(ref lane._calls);
        }
    }
}
