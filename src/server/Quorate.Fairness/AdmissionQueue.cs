namespace Quorate.Fairness;

/// <summary>
/// Makes calls wait until there is room for the memory that they expect to need. Of the waiting calls, the one that needs the
/// least free space goes first, which favours small calls and clients that hold little. In addition, the call that has waited
/// longest is admitted without room, one such call at a time, so that even the largest call does not wait forever. It is
/// thread-safe.
/// </summary>
/// <remarks>
/// A ticket only controls when a call starts. The memory that the call really takes is counted separately, as it is taken. So if
/// a call stalls, its ticket can be taken back without ending the call, and without exceeding the budget.
/// </remarks>
internal sealed class AdmissionQueue
{
    private static readonly TimeSpan s_checkInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Comparer<AdmissionTicket> s_smallestFirst =
        Comparer<AdmissionTicket>.Create((one, other) => (one.Bytes, one.Number).CompareTo((other.Bytes, other.Number)));

    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly LinkedList<AdmissionTicket> _byAge = [];
    private readonly Dictionary<PoolUsage, SortedSet<AdmissionTicket>> _byClient = [];

    /// <summary>
    /// The last ticket that was granted without reserving room, because it had waited longest; null before the first. The next
    /// such ticket is granted only when this one has ended or stalled.
    /// </summary>
    private AdmissionTicket? _overdraft;

    /// <summary>
    /// Retries the waiting calls at intervals. No other event signals that a granted ticket has stalled or that the limit has
    /// risen.
    /// </summary>
    private ITimer? _timer;
    private long _issued;
    private long _waits;

    /// <param name="capacity">Returns how many bytes all granted tickets may have together.</param>
    public AdmissionQueue(Func<long> capacity, TimeProvider time)
    {
        _time = time;
        Pool = new MemoryPool(capacity, time);
    }

    public MemoryPool Pool { get; }

    /// <summary>The number of calls that wait now.</summary>
    public int Waiting => _byAge.Count;

    /// <summary>The number of calls that have had to wait.</summary>
    public long Waits => Volatile.Read(ref _waits);

    /// <summary>Returns a ticket, which may be granted already. It must be disposed.</summary>
    public AdmissionTicket Enter(PoolUsage client, long bytes)
    {
        lock (_gate)
        {
            var ticket = new AdmissionTicket(this, new Reservation(client, evict: static () => { }), bytes, ++_issued);
            if (ticket.Room.TryAdd(bytes))
            {
                return ticket;
            }

            _waits++;
            ticket.Wait(_byAge.AddLast(ticket));
            if (!_byClient.TryGetValue(client, out SortedSet<AdmissionTicket>? waiting))
            {
                _byClient[client] = waiting = new SortedSet<AdmissionTicket>(s_smallestFirst);
            }

            waiting.Add(ticket);
            _timer ??= _time.CreateTimer(_ => GrantNext(), null, s_checkInterval, s_checkInterval);
            GrantOverdraft();
            return ticket;
        }
    }

    public void Leave(AdmissionTicket ticket)
    {
        lock (_gate)
        {
            ticket.Room.Dispose();
            if (ticket.Place is not null)
            {
                EndWait(ticket);
            }
            else
            {
                GrantNext();
            }
        }
    }

    private void GrantNext()
    {
        lock (_gate)
        {
            while (FindNext() is { } next && next.Room.TryAdd(next.Bytes))
            {
                EndWait(next);
            }

            GrantOverdraft();
        }
    }

    /// <summary>
    /// Returns the waiting ticket that needs the least free space, as <c>PoolUsage.SpaceFor</c> computes it; null if none waits.
    /// </summary>
    private AdmissionTicket? FindNext() => _byAge.Count == 0 ? null : _byClient.Values.Select(waiting => waiting.Min!)
        .MinBy(ticket => (ticket.Room.Owner.SpaceFor(ticket.Bytes), ticket.Number));

    private void GrantOverdraft()
    {
        if (_byAge.First?.Value is { } oldest && (_overdraft is not { Room.HasEnded: false } || Pool.HasStalled(_overdraft.Room)))
        {
            _overdraft = oldest;
            oldest.Room.Touch();
            EndWait(oldest);
        }
    }

    private void EndWait(AdmissionTicket ticket)
    {
        SortedSet<AdmissionTicket> waiting = _byClient[ticket.Room.Owner];
        waiting.Remove(ticket);
        if (waiting.Count == 0)
        {
            _byClient.Remove(ticket.Room.Owner);
        }

        _byAge.Remove(ticket.Place!);
        ticket.EndWait();
        if (_byAge.Count == 0)
        {
            _timer?.Dispose();
            _timer = null;
        }
    }
}
