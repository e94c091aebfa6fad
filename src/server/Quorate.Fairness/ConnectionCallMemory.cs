namespace Quorate.Fairness;

/// <summary>
/// Counts the memory of all calls that one account makes on one connection, and obtains their admission tickets. Each call has a
/// <see cref="CallMemory"/> that reports here. It is thread-safe.
/// </summary>
internal sealed class ConnectionCallMemory(Account account, Action<int>? countWaiting)
{
    /// <summary>
    /// The bytes that granted admission tickets have reserved. They are counted per connection and not per account, so that a
    /// suspended client does not hold up other clients of the same user.
    /// </summary>
    private readonly PoolUsage _tickets = new(account.Budget, account.Budget.Admission.Pool);
    private readonly BudgetedByteCounter _bytes = account.CountCalls();
    private long _shortBytes;

    public Account Account => account;

    public Caller Caller { get; init; } = Caller.None;

    /// <summary>Adds bytes of a call. Returns false, and adds nothing, if memory is short.</summary>
    /// <param name="headroom">The bytes of the budget that this growth may not use.</param>
    /// <param name="isShort">Whether the <see cref="ShortCallLimit"/> applies to the call.</param>
    public bool TryAdd(long bytes, long headroom, bool isShort)
    {
        if (!_bytes.TryAdd(bytes, headroom))
        {
            return false;
        }

        if (isShort && bytes > 0 && !account.Budget.ShortCalls.Add(bytes, Interlocked.Add(ref _shortBytes, bytes)))
        {
            Remove(bytes, isShort);
            return false;
        }

        return true;
    }

    /// <summary>Removes bytes that <see cref="TryAdd"/> has added.</summary>
    public void Remove(long bytes, bool isShort)
    {
        if (isShort)
        {
            account.Budget.ShortCalls.Remove(bytes, Interlocked.Add(ref _shortBytes, -bytes));
        }

        _bytes.Remove(bytes);
    }

    /// <summary>Asks for the admission of a call that expects to need this many bytes.</summary>
    public AdmissionTicket TakeTicket(long bytes) => account.Budget.Admission.Enter(_tickets, bytes);

    /// <summary>
    /// Tells the connection that one of its calls waits for admission, and tells it again when the wait has ended.
    /// </summary>
    public async Task ReportWaitAsync(AdmissionTicket ticket)
    {
        countWaiting?.Invoke(1);
        await ticket.Granted.ConfigureAwait(false);
        countWaiting?.Invoke(-1);
    }
}
