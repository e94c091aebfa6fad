using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Storage;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Leasing;

/// <summary>
/// Manages leases (spec 02 §11). The set of leases is replicated. Their expiry times are not: only the leader measures them, with
/// its own clock, and a new leader starts all of them again. It is thread-safe.
/// </summary>
/// <remarks>
/// A lease must not end before the time to live of its last confirmed renewal has passed. No clock removes a lease here: the
/// leader proposes a revocation, so all members delete the keys at the same position in the log. A new leader does not know when
/// the last renewal was, but it was before <c>Promote</c>, so a full time to live from then on is long enough. If a checkpoint in
/// the log has recorded a shorter remaining time, a new leader uses that, so the caller must clear the checkpoint before it
/// confirms a renewal. The caller must also confirm its leadership with a quorum before it answers a renewal or proposes a
/// revocation. Otherwise a deposed leader could promise time that its successor does not grant, or end a lease that the successor
/// has renewed.
/// </remarks>
internal sealed class Lessor : IKeyLeases
{
    /// <summary>The maximum time to live in seconds.</summary>
    public const long MaxTtl = 9_000_000_000;

    /// <summary>
    /// The approximate bytes of one lease, with its key list and its entries in the tables and the expiry queue.
    /// </summary>
    private const int LeaseSize = 250;

    private const int ManyLeases = 1000;
    private const int MaxExpiriesInSecond = 750;

    private static readonly TimeSpan s_second = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly ShardedTable<long, LeaseState> _leases = new();
    private readonly PriorityQueue<long, TimeSpan> _expiries = new();
    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly Backend _backend;
    private LeasedKeyTable _keys = new();

    /// <summary>The number of keys with leases. It changes under the lock, and LeaseOf also reads it without the lock.</summary>
    private int _keyCount;
    private bool _isPrimary;
    private bool _hasIgnoredKey;

    /// <param name="minTtl">The minimum time to live in seconds (1.5 election timeouts). Shorter values are raised to it.</param>
    public Lessor(Backend backend, TimeProvider time, long minTtl)
    {
        _backend = backend;
        _time = time;
        _start = time.GetTimestamp();
        MinTtl = minTtl;
        Load();
    }

    public long MinTtl { get; }

    /// <summary>Whether the database stores the remaining times that checkpoints report (spec 02 §11.3).</summary>
    public bool StoresCheckpoints { get; set; }

    internal LeaseOwners Owners { get; } = new();

    /// <summary>
    /// The client (host and user) that asked for each lease, if it asked this member. <c>Owners</c> comes from the log, and so
    /// knows only the user.
    /// </summary>
    internal LeaseOwners Grantees { get; } = new();

    /// <summary>The approximate bytes of the leases and of their copies of keys. Reading it takes no lock.</summary>
    internal long Bytes => ((long)_leases.Count * LeaseSize) + _keys.Bytes;

    bool IKeyLeases.MayHaveIgnoredKey => _hasIgnoredKey;

    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _leases.Count;
            }
        }
    }

    /// <summary>Whether this member is the leader and therefore measures the expiry of leases.</summary>
    public bool IsPrimary
    {
        get
        {
            lock (_lock)
            {
                return _isPrimary;
            }
        }
    }

    /// <summary>Applies the grant of a lease. Returns the effective time to live in seconds.</summary>
    public long Grant(long id, long ttl)
    {
        if (ttl > MaxTtl)
        {
            throw EtcdErrors.LeaseTtlTooLarge;
        }

        lock (_lock)
        {
            if (id == 0 || _leases.ContainsKey(id))
            {
                throw EtcdErrors.LeaseExists;
            }

            var lease = new LeaseState(id, Math.Max(ttl, MinTtl));
            _leases.Set(id, lease);
            if (_isPrimary)
            {
                lease.Expiry = Now + TimeSpan.FromSeconds(lease.Ttl);
                LargeAllocation.Run(_expiries, static queue => queue.EnsureCapacity(queue.Count + 1));
                _expiries.Enqueue(id, lease.Expiry);
            }

            Store(lease);
            return lease.Ttl;
        }
    }

    /// <summary>Applies the revocation of a lease. Returns its keys in order; the caller must delete them.</summary>
    public IReadOnlyList<byte[]> Revoke(long id)
    {
        lock (_lock)
        {
            if (!_leases.Remove(id, out LeaseState? lease))
            {
                throw EtcdErrors.LeaseNotFound;
            }

            _backend.Delete(Buckets.Lease, MetaKeys.Encode((ulong)id));
            ForgetRevoked();
            Owners.Remove(id);
            Grantees.Remove(id);
            List<byte[]> keys = lease.Keys ?? [];
            lease.Keys = null;
            keys.Sort(ByteOrder.Instance);
            return keys;
        }
    }

    public bool Exists(long lease)
    {
        lock (_lock)
        {
            return _leases.ContainsKey(lease);
        }
    }

    public long LeaseOf(byte[] key) => LeaseOf(key.AsSpan());

    public long LeaseOf(ReadOnlySpan<byte> key)
    {
        // Most stores have no keys with leases, so avoid the lock.
        if (Volatile.Read(ref _keyCount) == 0)
        {
            return 0;
        }

        lock (_lock)
        {
            return _keys.LeaseOf(key);
        }
    }

    public void Attach(byte[] key, long lease)
    {
        lock (_lock)
        {
            Move(key, lease);
            Volatile.Write(ref _keyCount, _keys.Count);
        }
    }

    /// <summary>
    /// Renews a lease on the leader. Returns its time to live in seconds, or null if it does not exist. Also returns null, and
    /// sets <paramref name="isExpired"/>, if the lease has expired but is not yet revoked: it can no longer be renewed. Throws
    /// <see cref="NotPrimaryException"/> if this member is not the leader.
    /// </summary>
    public long? Renew(long id, out bool isExpired)
    {
        lock (_lock)
        {
            isExpired = false;
            if (!_isPrimary)
            {
                throw new NotPrimaryException();
            }

            if (!_leases.TryGetValue(id, out LeaseState? lease))
            {
                return null;
            }

            TimeSpan now = Now;
            if (lease.Expiry <= now)
            {
                isExpired = true;
                return null;
            }

            lease.Expiry = now + TimeSpan.FromSeconds(lease.Ttl);
            return lease.Ttl;
        }
    }

    /// <summary>Returns the state of a lease; null if it does not exist.</summary>
    public LeaseInfo? Find(long id) => Find(id, withKeys: true);

    internal LeaseInfo? Find(long id, bool withKeys)
    {
        lock (_lock)
        {
            if (!_leases.TryGetValue(id, out LeaseState? lease))
            {
                return null;
            }

            long remaining = lease.Expiry == TimeSpan.MaxValue ? long.MaxValue : (long)(lease.Expiry - Now).TotalSeconds;
            return new LeaseInfo(id, lease.Ttl, remaining, withKeys ? lease.CopyKeys() : []);
        }
    }

    /// <summary>Returns the keys of a lease, or only one of them if a range that contains them all passes a test.</summary>
    internal byte[][] KeysUnlessWithin(long id, Predicate<KeyRange> isAllowed)
    {
        lock (_lock)
        {
            if (!_leases.TryGetValue(id, out LeaseState? lease) || lease.Keys is not [byte[] first, ..])
            {
                return [];
            }

            return lease.Keys.Count == 1 || lease.IsWithin(isAllowed) ? [first] : lease.CopyKeys();
        }
    }

    /// <summary>Checks that each lease lists exactly its keys, and that its bounds contain them. It visits them all.</summary>
    internal bool IsConsistent()
    {
        lock (_lock)
        {
            return _leases.Values.Sum(lease => lease.Keys?.Count ?? 0) == _keys.Count && _leases.Values.All(lease =>
                (lease.Keys ?? []).All(key => _keys.LeaseOf(key) == lease.Id && lease.Bounds?.Range.Contains(key) != false));
        }
    }

    /// <summary>Whether any lease has expired and is not revoked yet; always false on a follower. It scans all leases.</summary>
    public bool HasExpiredLease()
    {
        lock (_lock)
        {
            TimeSpan now = Now;
            return _leases.Values.Any(lease => lease.Expiry <= now);
        }
    }

    /// <summary>Returns the number and total length of a lease's keys without copying them; 0 if it does not exist.</summary>
    internal (int Count, long Bytes) MeasureKeys(long id)
    {
        lock (_lock)
        {
            return _leases.TryGetValue(id, out LeaseState? lease) ? (lease.Keys?.Count ?? 0, lease.KeyBytes) : default;
        }
    }

    /// <summary>Records in <see cref="Grantees"/> which client got a lease, unless the lease was already revoked.</summary>
    internal void NoteGrantee(long id, string caller)
    {
        lock (_lock)
        {
            Grantees.Remove(id);
            Grantees.Add(id, _leases.ContainsKey(id) ? caller : null);
        }
    }

    internal int LeasedKeyCount => Volatile.Read(ref _keyCount);

    /// <summary>Returns each key that has a lease, with that lease.</summary>
    internal KeyValuePair<byte[], long>[] LeasedKeys()
    {
        lock (_lock)
        {
            return [.. _keys.All];
        }
    }

    /// <summary>Returns the ids of all leases. On the leader they are sorted by remaining time.</summary>
    public IReadOnlyList<long> List()
    {
        List<(TimeSpan Expiry, long Id)> leases;
        lock (_lock)
        {
            leases = new(_leases.Count);
            leases.AddRange(_leases.Values.Select(lease => (lease.Expiry, lease.Id)));
        }

        // Sort outside of the lock, because there may be a million leases.
        leases.Sort();
        return leases.ConvertAll(lease => lease.Id);
    }

    /// <summary>
    /// Starts to measure expiry, because this member has become the leader. Each lease gets its remaining time plus
    /// <paramref name="extension"/>. If there are many leases, their expiries are spread over time (spec 02 §11.3).
    /// </summary>
    public void Promote(TimeSpan extension)
    {
        lock (_lock)
        {
            _isPrimary = true;
            TimeSpan start = Now + extension;
            LeaseState[] leases = LargeAllocation.Array<LeaseState>(_leases.Count);
            TimeSpan[] expiries = LargeAllocation.Array<TimeSpan>(_leases.Count);
            foreach ((int index, LeaseState lease) in _leases.Values.Index())
            {
                leases[index] = lease;
                expiries[index] = start + TimeSpan.FromSeconds(lease.RemainingTtl > 0 ? lease.RemainingTtl : lease.Ttl);
            }

            Array.Sort(expiries, leases);
            for (int index = 0; index < leases.Length; index++)
            {
                if (leases.Length >= ManyLeases && index >= MaxExpiriesInSecond)
                {
                    expiries[index] = TimeSpan.FromTicks(Math.Max(expiries[index].Ticks,
                        (expiries[index - MaxExpiriesInSecond] + s_second).Ticks));
                }

                leases[index].Expiry = expiries[index];
            }

            _expiries.Clear();
            LargeAllocation.Run(leases.Length, _expiries.EnsureCapacity);
            _expiries.EnqueueRange(leases.Select(lease => (lease.Id, lease.Expiry)));
        }
    }

    /// <summary>Stops measuring expiry, because this member is no longer the leader.</summary>
    public void Demote()
    {
        lock (_lock)
        {
            _isPrimary = false;
            _expiries.Clear();
            _expiries.TrimExcess();
            foreach (LeaseState lease in _leases.Values)
            {
                lease.Expiry = TimeSpan.MaxValue;
            }
        }
    }

    /// <summary>
    /// Returns up to <paramref name="limit"/> expired leases, so that the caller revokes them. A lease that is not revoked is
    /// returned again after <paramref name="retryAfter"/>. A renewal does not update the queue, so an entry may be due too early.
    /// Each one is therefore compared with the lease's real expiry, and is queued again if the lease was renewed.
    /// </summary>
    public IReadOnlyList<long> DequeueExpired(int limit, TimeSpan retryAfter)
    {
        lock (_lock)
        {
            var expired = new List<long>();
            TimeSpan now = Now;
            while (_isPrimary && expired.Count < limit && _expiries.TryPeek(out long id, out TimeSpan at) && at <= now)
            {
                if (!_leases.TryGetValue(id, out LeaseState? lease))
                {
                    _expiries.Dequeue();
                    continue;
                }

                bool wasRenewed = lease.Expiry > now;
                if (!wasRenewed)
                {
                    expired.Add(id);
                }

                _expiries.DequeueEnqueue(id, wasRenewed ? lease.Expiry : now + retryAfter);
            }

            return expired;
        }
    }

    /// <summary>
    /// Returns, for a checkpoint, the remaining seconds (rounded up) of each unexpired lease whose time to live exceeds
    /// <paramref name="atLeast"/>; nothing on a follower. They are capped at the time to live, or the extra time that each new
    /// leader grants in <c>Promote</c> would add up.
    /// </summary>
    public IReadOnlyList<(long Id, long Remaining)> DequeueCheckpoints(TimeSpan atLeast)
    {
        lock (_lock)
        {
            TimeSpan now = Now;
            return !_isPrimary
                ? []
                : LargeAllocation.Run(_leases.Values.Where(lease => lease.Ttl > atLeast.TotalSeconds && lease.Expiry > now)
                    .Select(lease => (lease.Id, Math.Min(lease.Ttl, (long)Math.Ceiling((lease.Expiry - now).TotalSeconds)))),
                    Enumerable.ToArray);
        }
    }

    /// <summary>Whether a checkpoint has recorded a remaining time for a lease, and no later one has reset it to 0.</summary>
    public bool HasCheckpoint(long id)
    {
        lock (_lock)
        {
            return _leases.TryGetValue(id, out LeaseState? lease) && lease.RemainingTtl > 0;
        }
    }

    /// <summary>Applies a checkpoint: records the remaining seconds of a lease. Ignores unknown leases.</summary>
    public void Checkpoint(long id, long remaining)
    {
        lock (_lock)
        {
            if (_leases.TryGetValue(id, out LeaseState? lease))
            {
                lease.RemainingTtl = remaining;
                if (StoresCheckpoints)
                {
                    Store(lease);
                }
            }
        }
    }

    public void Reload(IReadOnlyDictionary<byte[], long> leaseByKey)
    {
        lock (_lock)
        {
            _leases.Clear();
            (_keys, _hasIgnoredKey) = (new LeasedKeyTable(), false);
            _expiries.Clear();
            Load();
            Owners.KeepOnly(_leases.ContainsKey);
            Grantees.KeepOnly(_leases.ContainsKey);
            foreach ((byte[] key, long id) in leaseByKey)
            {
                Move(key, id);
            }

            Volatile.Write(ref _keyCount, _keys.Count);
        }
    }

    private void Move(byte[] key, long id)
    {
        _keys.Remove(key);
        if (id != 0 && _leases.TryGetValue(id, out LeaseState? lease))
        {
            _keys.Add(key, lease);
        }
        else
        {
            _hasIgnoredKey |= id != 0;
        }
    }

    /// <summary>
    /// Removes revoked leases from the queue of expiries when they outnumber the existing leases by more than <c>ManyLeases</c>.
    /// Without this, they would stay until their expiry, which may be years away. So rare a rebuild costs little per lease.
    /// </summary>
    private void ForgetRevoked()
    {
        if (_expiries.Count > (2 * _leases.Count) + ManyLeases)
        {
            (long Id, TimeSpan Expiry)[] live = LargeAllocation.Run(
                _expiries.UnorderedItems.Where(item => _leases.ContainsKey(item.Element)), Enumerable.ToArray);
            _expiries.Clear();
            _expiries.EnqueueRange(live);
            LargeAllocation.Run(_expiries.TrimExcess);
        }
    }

    /// <summary>The length of the queue of expiries, which may include revoked leases.</summary>
    internal int QueuedExpiries
    {
        get
        {
            lock (_lock)
            {
                return _expiries.Count;
            }
        }
    }

    /// <summary>A monotonic clock, which changes of the system time do not affect.</summary>
    private TimeSpan Now => _time.GetElapsedTime(_start);

    private void Load()
    {
        foreach ((_, byte[] value) in _backend.Read(Buckets.Lease))
        {
            Protocol.Leases.Lease stored = Protocol.Leases.Lease.Parser.ParseFrom(value);
            _leases.Set(stored.ID, new(stored.ID, Math.Max(stored.TTL, MinTtl)) { RemainingTtl = stored.RemainingTTL });
        }
    }

    private void Store(LeaseState lease) =>
        _backend.Put(Buckets.Lease, MetaKeys.Encode((ulong)lease.Id),
            new Protocol.Leases.Lease
            {
                ID = lease.Id,
                TTL = lease.Ttl,
                RemainingTTL = StoresCheckpoints ? lease.RemainingTtl : 0,
            }.ToByteArray());
}
