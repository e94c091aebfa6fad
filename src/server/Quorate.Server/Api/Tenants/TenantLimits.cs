using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Enforces the limits of users and prefixes on the calls that this member receives. It checks a request before it is proposed,
/// so limits never change the effect of a log entry. It is thread-safe.
/// </summary>
/// <remarks>
/// Concurrent requests must not all see the same free room. So a request reserves its largest possible cost under a lock before
/// it is proposed, and the reservation is released only when the write has been applied, and so counts as used, or has been
/// refused. If its outcome is unknown, <c>UncertainWriteReservations</c> keeps the reservation. Reservations are local to a
/// member, so concurrent writes through several members can together exceed a limit.
/// </remarks>
internal sealed class TenantLimits
{
    private readonly Member _member;
    private readonly PrefixSizeScanRunner _scans;
    private readonly UncertainWriteReservations _uncertain;
    private readonly Lock _loadLock = new();
    private readonly Lock _lock = new();

    /// <summary>
    /// The number of open watches of each user, by name. Users without a limit are counted too, so that a limit that is set later
    /// includes the watches that are already open.
    /// </summary>
    private readonly ConcurrentDictionary<string, WatchCounter> _watches = new();
    private readonly ConcurrentDictionary<Kind, long> _pastRefusals = new();
    private volatile LimitTable? _table;
    private bool _followsKeys;

    /// <summary>The names of the roles from which <see cref="_table"/> was made.</summary>
    private IReadOnlyList<string> _loaded = [];

    public TenantLimits(Member member)
    {
        _member = member;
        _scans = new PrefixSizeScanRunner(member);
        _uncertain = new UncertainWriteReservations(member, Release);
        member.Auth.Changed += Load;
        member.Auth.Changed += ForgetDeletedUsers;
        Load();
    }

    /// <summary>Raised on the applier thread when <see cref="All"/> may have changed. Handlers must not block.</summary>
    public event Action? Changed;

    /// <summary>Raised before a write fails, with its claim on the limit that has no room for it.</summary>
    public event Action<LimitReservation>? Refused;

    /// <summary>All limits: those of users, then those of prefixes.</summary>
    public IReadOnlyList<ActiveLimit> All => _table?.All ?? [];

    public int WatchCounterCount => _watches.Count;

    /// <summary>
    /// Whether a user may learn of a limit, by any route. Root and observers see all limits, and so does everybody while
    /// authentication is off. Other users see their own, and those of prefixes that they may read as a whole.
    /// </summary>
    /// <param name="user">Null if the caller is not authenticated.</param>
    public bool MaySee(string? user, StoredLimit limit)
    {
        if (MaySeeAll(user))
        {
            return true;
        }

        AuthView view = _member.Auth.View;
        if (user is null || !view.Users.ContainsKey(user))
        {
            return false;
        }

        return limit.IsOfPrefix
            ? view.PermissionsOf(user)
                .MayRead(new KeyRange(limit.Subject.ToByteArray(), KeyRanges.EndOfPrefix(limit.Subject.Span)))
            : limit.User == user;
    }

    public bool MaySeeAll(string? user) =>
        _member.Auth.View.MayObserve(user is null ? null : new AuthInfo(user, _member.Auth.Revision));

    /// <summary>Returns the refusals by limits of a kind that have been deleted since the member started.</summary>
    public long PastRefusalsOf(Kind kind) => _pastRefusals.GetValueOrDefault(kind);

    /// <summary>Returns the limits of the user and the prefixes that apply to a request; null if there are none.</summary>
    public List<ActiveLimit>? Of(InternalRaftRequest request) => _table?.LimitsOf(request);

    /// <param name="user">Null if the caller is not authenticated.</param>
    public ReadRateLimit? ReadLimitOf(string? user) => user is null ? null : _table?.ReadLimitOf(user);

    /// <summary>Like <see cref="WatchStream.Create"/>, but throws if the user may have no more watchers.</summary>
    /// <param name="user">Null if the caller is not authenticated.</param>
    public long? CreateWatch(WatchStream stream, WatchCreateRequest request, string? user)
    {
        if (user is null)
        {
            return stream.Create(request);
        }

        WatchCounter watches = WatchesOf(user);
        lock (watches)
        {
            if (_table?.WatcherLimitOf(user) is { } limit && watches.Count >= limit.Role.Max)
            {
                throw limit.Refuse();
            }

            stream.Counter = watches;
            return stream.Create(request);
        }
    }

    /// <summary>
    /// Reserves room for a request in its limits, or fails with RESOURCE_EXHAUSTED. The caller proposes the request, and must
    /// then pass the result to <see cref="Settle"/>.
    /// </summary>
    public async ValueTask<LimitReservation[]> ReserveAsync(InternalRaftRequest request, List<ActiveLimit> limits,
        CancellationToken cancellation)
    {
        // Check the permissions before reserving. Without this, a user could fill the limit of another user's prefix with writes
        // that are denied only later, and could learn from the refusals how full that prefix is.
        if (!IsPermitted(request))
        {
            // This member's state may be outdated: the permission may just have been granted.
            await _member.ReadBarrierAsync(cancellation).ConfigureAwait(false);
            _member.Auth.CheckApplied(request, static _ => []);
        }

        var claims = new LimitReservation[limits.Count];
        if (limits.Exists(static limit => limit.IsUnknown) || TryReserve(request, limits, claims, out _) is not null)
        {
            // Bring the limits up to date before refusing: the use of a prefix may not have been measured yet, or a compaction
            // may have made room.
            foreach (ActiveLimit limit in limits)
            {
                await limit.RefreshAsync().WaitAsync(cancellation).ConfigureAwait(false);
            }

            while (TryReserve(request, limits, claims, out Task? answered) is { } exceeded)
            {
                if (answered is null)
                {
                    LimitReservation claim = claims[limits.IndexOf(exceeded)];
                    Refused?.Invoke(claim);
                    await exceeded.PrepareRefusalAsync().WaitAsync(cancellation).ConfigureAwait(false);
                    throw exceeded.Refuse(exceeded.WaitFor(claim));
                }

                await answered.WaitAsync(cancellation).ConfigureAwait(false);
            }
        }

        return claims;
    }

    /// <param name="error">How the proposal has failed; null if it was applied.</param>
    public void Settle(LimitReservation[] claims, Exception? error)
    {
        if (error is null or EtcdException { Code: not (StatusCode.Unavailable or StatusCode.DeadlineExceeded) })
        {
            Release(claims);
        }
        else
        {
            // The outcome is unknown, as after a timeout or a cancellation. The write may be in the log and be applied later, so
            // its reservation stays.
            _uncertain.Add(claims);
        }

        Array.ForEach(claims, EndFlight);
    }

    private void EndFlight(LimitReservation claim)
    {
        TaskCompletionSource? answered;
        lock (_lock)
        {
            answered = claim.Limit.InFlight.Remove();
        }

        answered?.SetResult();
    }

    private bool IsPermitted(InternalRaftRequest request)
    {
        try
        {
            _member.Auth.CheckApplied(request, static _ => []);
            return true;
        }
        catch (EtcdException)
        {
            return false;
        }
    }

    /// <summary>Reserves room in all limits and returns null, or reserves nothing and returns a limit without room.</summary>
    /// <param name="answered">
    /// If a limit is returned: a task that completes when pending writes have been answered, after which that limit may have
    /// room, or null if waiting would not help.
    /// </param>
    private ActiveLimit? TryReserve(InternalRaftRequest request, List<ActiveLimit> limits, LimitReservation[] claims,
        out Task? answered)
    {
        answered = null;
        for (int index = 0; index < claims.Length; index++)
        {
            claims[index] = limits[index].ClaimOf(request);
        }

        lock (_lock)
        {
            foreach (LimitReservation claim in claims)
            {
                if (claim.Cost > 0 && !claim.Limit.HasRoomFor(claim, request))
                {
                    TaskCreationOptions options = _member.Options.HasThreads
                        ? TaskCreationOptions.RunContinuationsAsynchronously : TaskCreationOptions.None;
                    answered = claim.Limit.MayGetRoomFor(claim) ? claim.Limit.InFlight.WhenAnswered(options) : null;
                    return claim.Limit;
                }
            }

            foreach (LimitReservation claim in claims)
            {
                claim.Limit.Reserve(claim);
                claim.Limit.InFlight.Add();
            }
        }

        return null;
    }

    private void Release(LimitReservation[] claims)
    {
        lock (_lock)
        {
            foreach (LimitReservation claim in claims)
            {
                claim.Limit.Release(claim);
            }
        }
    }

    /// <summary>Reads the limits from the names of the roles. If a limit has several roles, the lowest maximum applies.</summary>
    private void Load()
    {
        lock (_loadLock)
        {
            // Most changes of users and roles concern no limit, and the applier would parse and sort all limits for each.
            IReadOnlyList<string> names = _member.Auth.SettingRoles;
            if (names.SequenceEqual(_loaded))
            {
                return;
            }

            _loaded = names;
            List<StoredLimit> roles = [];
            foreach (string name in names)
            {
                if (StoredLimit.Parse(name) is { } role)
                {
                    roles.Add(role);
                }
            }

            roles.Sort(static (left, right) =>
                LimitTable.Compare(left, right) is not 0 and int order ? order : left.Max.CompareTo(right.Max));
            List<ActiveLimit> limits = Activate(roles);
            if (limits.Count > 0 && !_followsKeys)
            {
                _followsKeys = true;
                _member.Keyspace.Changed += (revision, changes) => _table?.Count(revision, changes);
                _member.Keyspace.Replaced += ForgetSizes;
            }

            foreach (ActiveLimit deleted in All.Except(limits))
            {
                _pastRefusals[deleted.Role.Kind] = PastRefusalsOf(deleted.Role.Kind) + deleted.Refusals;
            }

            _table = limits.Count > 0 ? new LimitTable(limits) : null;
        }

        Changed?.Invoke();
    }

    /// <summary>
    /// Returns one limit for each kind and subject among the sorted roles. A limit that is already in force keeps its object, and
    /// so its measured use and its reservations.
    /// </summary>
    private List<ActiveLimit> Activate(List<StoredLimit> roles)
    {
        IReadOnlyList<ActiveLimit> old = All;
        List<ActiveLimit> limits = [];
        int next = 0;
        foreach (StoredLimit role in roles)
        {
            if (limits.Count > 0 && limits[^1].Role.IsSameLimit(role))
            {
                continue;
            }

            while (next < old.Count && LimitTable.Compare(old[next].Role, role) < 0)
            {
                next++;
            }

            limits.Add(next < old.Count && old[next].Role.IsSameLimit(role) ? old[next] : Create(role));
            limits[^1].Role = role;
        }

        return limits;
    }

    private ActiveLimit Create(StoredLimit role) => role.Kind switch
    {
        Kind.WritesPerSecond => new WriteRateLimit(role, _member.Options.Time),
        Kind.ReadBytesPerSecond => new ReadRateLimit(role, _member.Options.Time),
        Kind.Watchers => new WatcherLimit(role, WatchesOf(role.User)),
        Kind.Leases => new LeaseLimit(role, _member.Leases.Owners),
        Kind.Keys => new KeyCountLimit(role, _member.Keyspace),
        _ => new PrefixByteLimit(role, _member.Keyspace, _scans),
    };

    private void ForgetSizes()
    {
        foreach (ActiveLimit limit in All)
        {
            (limit as PrefixByteLimit)?.Forget();
        }
    }

    /// <summary>
    /// Drops the counters of deleted users once they may be the majority, which is rare enough to cost little for each. A counter
    /// stays while a watch or a limit refers to it, because the user may be added again.
    /// </summary>
    private void ForgetDeletedUsers()
    {
        var users = _member.Auth.View.Users;
        if (WatchCounterCount <= 2 * (users.Count + All.Count))
        {
            return;
        }

        foreach ((string user, WatchCounter watches) in _watches)
        {
            if (watches.Count == 0 && !users.ContainsKey(user) && _table?.WatcherLimitOf(user) is null)
            {
                _watches.TryRemove(user, out _);
            }
        }
    }

    private WatchCounter WatchesOf(string user) => _watches.GetOrAdd(user, static _ => new WatchCounter());
}
