namespace Quorate.Fairness;

/// <summary>
/// Makes calls wait until there is room for the memory that they expect to need. Waiting clients take turns, and the calls of one
/// client keep their order. A call goes first only if it needs less than half the space of another, which favours small calls and
/// clients that hold little. In addition, the call that has waited longest is admitted without room, one such call at a time, so
/// that even the largest call does not wait forever. It is thread-safe.
/// </summary>
/// <remarks>
/// A ticket only controls when a call starts. The memory that the call really takes is counted separately, as it is taken. So if
/// a call stalls, its ticket can be taken back without ending the call, and without exceeding the budget.
/// </remarks>
internal sealed class AdmissionQueue
{
    /// <summary>
    /// A call overtakes only those that need more than this many times as much. If any difference counted, calls that are a
    /// little smaller would take all the room.
    /// </summary>
    private const int OvertakingRatio = 2;

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly LinkedList<AdmissionTicket> _byAge = [];
    private readonly Dictionary<PoolUsage, LinkedListNode<WaitingClient>> _byClient = [];

    /// <summary>The clients that have waiting calls. The first has waited longest for a turn.</summary>
    private readonly LinkedList<WaitingClient> _turns = [];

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
            if (_byAge.Count == 0 && ticket.Room.TryAdd(bytes))
            {
                return ticket;
            }

            ticket.Wait(_byAge.AddLast(ticket));
            if (!_byClient.TryGetValue(client, out LinkedListNode<WaitingClient>? waiting))
            {
                _byClient[client] = waiting = _turns.AddLast(new WaitingClient(client));
            }

            waiting.Value.Add(ticket);
            _timer ??= _time.CreateTimer(_ => GrantNext(), null, s_checkInterval, s_checkInterval);
            GrantNext();
            _waits += ticket.Room.Bytes == 0 ? 1 : 0;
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
                LinkedListNode<WaitingClient> served = _byClient[next.Room.Owner];
                _turns.Remove(served);
                _turns.AddLast(served);
                EndWait(next);
            }

            GrantOverdraft();
        }
    }

    /// <summary>Returns the waiting ticket whose turn it is; null if none waits.</summary>
    private AdmissionTicket? FindNext()
    {
        if (_turns.Count == 0)
        {
            return null;
        }

        long most = OvertakingRatio * _turns.Min(client => client.LeastSpace);
        return _turns.First(client => client.LeastSpace <= most).Next;
    }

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
        LinkedListNode<WaitingClient> waiting = _byClient[ticket.Room.Owner];
        if (!waiting.Value.Remove(ticket))
        {
            _byClient.Remove(ticket.Room.Owner);
            _turns.Remove(waiting);
        }

        _byAge.Remove(ticket.Place!);
        ticket.EndWait();
        if (_byAge.Count == 0)
        {
            _timer?.Dispose();
            _timer = null;
        }
    }

    /// <summary>The waiting tickets of one client.</summary>
    private sealed class WaitingClient(PoolUsage usage)
    {
        private static readonly Comparer<AdmissionTicket> s_oldestFirst =
            Comparer<AdmissionTicket>.Create((one, other) => one.Number.CompareTo(other.Number));

        private readonly SortedSet<AdmissionTicket> _byAge = new(s_oldestFirst);
        private readonly SortedSet<(long Bytes, long Number)> _bySize = [];
        private long _leastBytes;

        /// <summary>The free space that the smallest ticket needs, as <c>PoolUsage.SpaceFor</c> computes it.</summary>
        public long LeastSpace => usage.SpaceFor(_leastBytes);

        public AdmissionTicket Next => _byAge.First(ticket => ticket.Bytes <= OvertakingRatio * _leastBytes);

        public void Add(AdmissionTicket ticket)
        {
            _byAge.Add(ticket);
            _bySize.Add((ticket.Bytes, ticket.Number));
            _leastBytes = _bySize.Min.Bytes;
        }

        /// <summary>Returns whether other tickets remain.</summary>
        public bool Remove(AdmissionTicket ticket)
        {
            _byAge.Remove(ticket);
            _bySize.Remove((ticket.Bytes, ticket.Number));
            _leastBytes = _bySize.Min.Bytes;
            return _byAge.Count > 0;
        }
    }
}
