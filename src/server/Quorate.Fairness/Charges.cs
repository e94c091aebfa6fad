namespace Quorate.Fairness;

/// <summary>
/// The sum of the <see cref="CallMemory"/> of one account on one connection. The budget follows the sum in steps, so most calls
/// do not take its lock, and a connection with a few small calls is served however short memory is. It is thread-safe.
/// </summary>
internal sealed class Charges(Account account, Action<int>? countWaiting)
{
    /// <summary>The budget counts up to twice this many bytes less than the sum.</summary>
    private const int Step = 32 * 1024;

    private readonly Lock _gate = new();

    /// <summary>The part of the sum that the budget counts.</summary>
    private readonly Reservation _counted = account.Reserve(evict: null);

    /// <summary>Each connection has its own share, so that a suspended client does not hold up others of its user.</summary>
    private readonly Holdings _tickets = new(account.Budget, account.Budget.Admission.Pool);
    private long _sum;

    public Account Account => account;

    private long Sum => Volatile.Read(ref _sum);

    /// <inheritdoc cref="Reservation.TryAdd"/>
    public bool TryAdd(long bytes, long headroom = 0)
    {
        if (Interlocked.Add(ref _sum, bytes) <= _counted.Bytes + (2 * Step))
        {
            return true;
        }

        lock (_gate)
        {
            if (_counted.TryAdd(Math.Max(0, Sum - Step - _counted.Bytes), headroom))
            {
                return true;
            }
        }

        Remove(bytes);
        return false;
    }

    /// <summary>Asks for the admission of a call that expects to need this many bytes.</summary>
    public Ticket TakeTicket(long bytes) => account.Budget.Admission.Enter(_tickets, bytes);

    /// <summary>Tells the connection for how long one of its calls waits.</summary>
    public async Task ReportWaitAsync(Ticket ticket)
    {
        countWaiting?.Invoke(1);
        await ticket.Granted.ConfigureAwait(false);
        countWaiting?.Invoke(-1);
    }

    public void Remove(long bytes)
    {
        if (Interlocked.Add(ref _sum, -bytes) >= _counted.Bytes)
        {
            return;
        }

        lock (_gate)
        {
            _counted.TryAdd(Math.Min(0, Math.Max(0, Sum - Step) - _counted.Bytes));
        }
    }
}
