using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;

namespace Quorate.Proxy.Api;

/// <summary>
/// Connections with wide stream windows, for large responses from distant members. .NET sets windows only per connection. A call
/// may use them if the budget can spare its whole window, so slow clients cost no uncounted memory. Other calls do not wait, but
/// use the ordinary connections. It is thread-safe.
/// </summary>
internal sealed class WideLane(EtcdClient client, Account account)
{
    private int _calls;

    public EtcdClient Client => client;

    private long ListAllowance => account.Budget.Limit / 8;

    /// <summary>Reserves a window until the result is disposed; null if the request needs none, or there is no room.</summary>
    public IDisposable? TryEnter(object? request) => TryReserve(AllowanceFor(request));

    /// <summary>The same for a snapshot or a streamed list.</summary>
    public IDisposable? TryEnterStream() => TryReserve(ListAllowance);

    private Place? TryReserve(long allowance)
    {
        MemoryBudget budget = account.Budget;
        if (allowance == 0 || budget.Used + StreamWindows.Wide > budget.Limit / 4 * 3)
        {
            return null;
        }

        // It is not evicted by itself: it ends with its call, whose response is.
        Reservation window = account.Reserve(evict: null);
        var place = new Place(this, window);
        if (Interlocked.Increment(ref _calls) <= allowance / StreamWindows.Wide && window.TryAdd(StreamWindows.Wide))
        {
            return place;
        }

        place.Dispose();
        return null;
    }

    /// <summary>Returns the bytes that all windows may take with this one. Reads of single keys leave room for lists.</summary>
    private long AllowanceFor(object? request) => request switch
    {
        RangeRequest { CountOnly: true } => 0,
        RangeRequest { RangeEnd.IsEmpty: true } => ListAllowance / 2,
        RangeRequest or DeleteRangeRequest { PrevKv: true, RangeEnd.IsEmpty: false } => ListAllowance,
        TxnRequest txn => txn.Success.Concat(txn.Failure).Select(AllowanceFor).DefaultIfEmpty().Max(),
        RequestOp step => AllowanceFor(step.RequestRange ?? step.RequestDeleteRange ?? (object?)step.RequestTxn),
        _ => 0,
    };

    private sealed class Place(WideLane lane, Reservation window) : IDisposable
    {
        public void Dispose()
        {
            window.Dispose();
            Interlocked.Decrement(ref lane._calls);
        }
    }
}
