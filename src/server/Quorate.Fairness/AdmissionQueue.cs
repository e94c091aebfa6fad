namespace Quorate.Fairness;

/// <summary>
/// Makes calls wait until the memory that they expect to need has room. The client that holds the least goes first, with its
/// smallest call. Besides, the call that has waited longest runs without room, one at a time, so that no size waits forever.
/// A ticket only paces: the memory itself is counted as it is taken. So a ticket that has stalled just lapses, and its call
/// continues. It is thread-safe.
/// </summary>
internal sealed class AdmissionQueue
{
    private static readonly TimeSpan s_checkInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Comparer<Ticket> s_smallestFirst =
        Comparer<Ticket>.Create((one, other) => (one.Bytes, one.Number).CompareTo((other.Bytes, other.Number)));

    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly LinkedList<Ticket> _byAge = [];
    private readonly Dictionary<Holdings, SortedSet<Ticket>> _byClient = [];

    /// <summary>The last ticket that was granted without room.</summary>
    private Ticket? _overdraft;

    /// <summary>Runs while calls wait, to notice stalled tickets and a higher limit.</summary>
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
    public Ticket Enter(Holdings client, long bytes)
    {
        lock (_gate)
        {
            var ticket = new Ticket(this, new Reservation(client, evict: static () => { }), bytes, ++_issued);
            if (ticket.Room.TryAdd(bytes))
            {
                return ticket;
            }

            _waits++;
            ticket.Wait(_byAge.AddLast(ticket));
            if (!_byClient.TryGetValue(client, out SortedSet<Ticket>? waiting))
            {
                _byClient[client] = waiting = new SortedSet<Ticket>(s_smallestFirst);
            }

            waiting.Add(ticket);
            _timer ??= _time.CreateTimer(_ => GrantNext(), null, s_checkInterval, s_checkInterval);
            GrantOverdraft();
            return ticket;
        }
    }

    public void Leave(Ticket ticket)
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

    /// <summary>Returns the ticket that needs the least free space by the rule of the pool.</summary>
    private Ticket? FindNext() => _byAge.Count == 0 ? null : _byClient.Values.Select(waiting => waiting.Min!)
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

    private void EndWait(Ticket ticket)
    {
        SortedSet<Ticket> waiting = _byClient[ticket.Room.Owner];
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
