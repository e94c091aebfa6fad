namespace Quorate.Fairness;

/// <summary>The <see cref="CallMemory"/> and the tickets of one account on one connection. It is thread-safe.</summary>
internal sealed class Charges(Account account, Action<int>? countWaiting)
{
    /// <summary>Each connection has its own share, so that a suspended client does not hold up others of its user.</summary>
    private readonly Holdings _tickets = new(account.Budget, account.Budget.Admission.Pool);

    public Account Account => account;

    public Caller Caller { get; init; } = Caller.None;

    public Tally Bytes { get; } = account.CountCalls();

    /// <summary>Asks for the admission of a call that expects to need this many bytes.</summary>
    public Ticket TakeTicket(long bytes) => account.Budget.Admission.Enter(_tickets, bytes);

    /// <summary>Tells the connection for how long one of its calls waits.</summary>
    public async Task ReportWaitAsync(Ticket ticket)
    {
        countWaiting?.Invoke(1);
        await ticket.Granted.ConfigureAwait(false);
        countWaiting?.Invoke(-1);
    }
}
