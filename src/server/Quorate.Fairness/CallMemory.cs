namespace Quorate.Fairness;

/// <summary>
/// The memory that one call holds until its work ends: its state and its requests. The memory budget never evicts this memory,
/// because a running call can no longer be refused. Small amounts are counted without a lock. It is thread-safe.
/// </summary>
/// <param name="isShort">Whether the <see cref="ShortCallLimit"/> applies. It must not end an established stream.</param>
internal class CallMemory(ConnectionCallMemory charges, bool isShort = true)
{
    /// <summary>A call that expects to need at most this many bytes needs no admission ticket for them.</summary>
    public const int SmallSize = 2048;

    /// <summary>
    /// The number of copies of a request that are in memory while it waits for the log: the parsed message, and the log entry.
    /// </summary>
    public const int RequestCopies = 2;

    /// <summary>
    /// The value of <c>_bytes</c> after the call has ended. It is so far below zero that later charges leave the count negative,
    /// by which they recognize the end.
    /// </summary>
    private const long Ended = long.MinValue / 2;

    private long _bytes;
    private AdmissionTicket? _ticket;

    /// <summary>Creates a count for memory that is charged to an account but belongs to no connection.</summary>
    public CallMemory(Account account)
        : this(account.StartCharges(), isShort: false)
    {
    }

    /// <summary>The account of the caller.</summary>
    public Account Account => charges.Account;

    public Caller Caller => charges.Caller;

    /// <summary>
    /// The task that completes when the call's latest admission ticket is granted or returned; null if the call has needed no
    /// ticket.
    /// </summary>
    public Task? Admission { get; private set; }

    /// <summary>
    /// Completes when the call may take this many bytes, or has ended. Up to <c>SmallSize</c> bytes need no new admission ticket,
    /// and neither do up to twice the bytes of the ticket that the call already has. Only one flow of control may call this
    /// method at a time.
    /// </summary>
    public Task AdmitAsync(long bytes)
    {
        AdmissionTicket? ticket = _ticket;
        if (bytes <= SmallSize || bytes <= 2 * ticket?.Bytes)
        {
            return ticket?.Granted ?? Task.CompletedTask;
        }

        // Give up the old ticket without waiting for the new one. Calls that kept one ticket while they waited for another could
        // block each other.
        ticket = charges.TakeTicket(bytes);
        Admission = ticket.Granted;
        Interlocked.Exchange(ref _ticket, ticket)?.Dispose();
        if (Volatile.Read(ref _bytes) < 0)
        {
            ReturnTicket();
        }
        else if (!ticket.Granted.IsCompleted)
        {
            Account.Supervisor.Observe("call", charges.ReportWaitAsync(ticket));
        }

        return ticket.Granted;
    }

    /// <summary>
    /// Records that the call makes progress, for example because a part of its request has arrived. Its admission ticket then
    /// does not count as stalled, so a slow client keeps it.
    /// </summary>
    public void TouchTicket() => _ticket?.Room.Touch();

    /// <summary>
    /// Returns the admission ticket, so that the next waiting call can start. It is called when this call will take no more
    /// memory for now.
    /// </summary>
    public void ReturnTicket() => Interlocked.Exchange(ref _ticket, null)?.Dispose();

    /// <inheritdoc cref="Reservation.TryAdd"/>
    public bool TryCharge(long bytes, long headroom = 0)
    {
        if (!charges.TryAdd(bytes, headroom, isShort))
        {
            return false;
        }

        if (Interlocked.Add(ref _bytes, bytes) < 0)
        {
            charges.Remove(bytes, isShort);
        }

        return true;
    }

    /// <summary>
    /// Releases bytes that <c>TryCharge</c> has charged. After the call has ended it does nothing, because all were released
    /// then.
    /// </summary>
    public void Release(long bytes)
    {
        if (Interlocked.Add(ref _bytes, -bytes) >= 0)
        {
            charges.Remove(bytes, isShort);
        }
    }

    /// <summary>
    /// Releases the call's memory and its admission ticket, because the call has ended. Later charges are not counted.
    /// </summary>
    public void ReleaseAll()
    {
        if (Interlocked.Exchange(ref _bytes, Ended) is > 0 and long bytes)
        {
            charges.Remove(bytes, isShort);
        }

        ReturnTicket();
    }
}
