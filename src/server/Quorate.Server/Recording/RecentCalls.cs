using Quorate.Protocol.Observing;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Server.Recording;

/// <summary>
/// The latest records of each kind. Each kind has its own share of memory, so that a flood of puts or refusals displaces no
/// deletion. It is thread-safe.
/// </summary>
internal sealed class RecentCalls(TimeProvider time)
{
    private const int DefaultLimit = 100;
    private const int MaxLimit = 10_000;
    private const int MiB = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly DateTimeOffset _started = time.GetUtcNow();
    private readonly Ring[] _rings =
    [
        new(Kind.Write, MiB), new(Kind.Delete, 4 * MiB), new(Kind.Admin, MiB / 2), new(Kind.Failed, MiB / 2),
        new(Kind.Slow, MiB / 2),
    ];

    /// <summary>Under Kubernetes, expiring events would soon displace all other deletions.</summary>
    private readonly Ring _leaseEnds = new(Kind.Delete, 2 * MiB);

    private long _count;

    public void Add(FinishedCall call, int weight)
    {
        lock (_lock)
        {
            var entry = new Entry(call, ++_count, call.Time, weight);
            foreach (Ring ring in _rings)
            {
                if (call.Is(ring.Kind))
                {
                    (ring.Kind == Kind.Delete && call.EndsLease ? _leaseEnds : ring).Add(entry);
                }
            }
        }
    }

    /// <param name="reader">The user who may see only its own records; null for all.</param>
    public CallListResponse List(CallListRequest request, string? reader, ulong member)
    {
        var response = new CallListResponse { StartedUnixMs = _started.ToUnixTimeMilliseconds(), IsOwnOnly = reader is not null };
        List<Entry[]> copies = [];
        lock (_lock)
        {
            foreach (IGrouping<Kind, Ring> rings in _rings.Append(_leaseEnds).GroupBy(ring => ring.Kind)
                .Where(rings => request.Kinds.Count == 0 || request.Kinds.Contains(rings.Key)))
            {
                copies.AddRange(rings.Select(ring => ring.Entries.ToArray()));
                if (rings.Max(ring => ring.Horizon) is { } horizon)
                {
                    long milliseconds = new DateTimeOffset(horizon).ToUnixTimeMilliseconds();
                    response.Horizons.Add(new CallHorizon { Kind = rings.Key, TimeUnixMs = milliseconds });
                }
            }
        }

        DateTime now = time.GetUtcNow().UtcDateTime;
        Access wanted = new Access(default, request.Key, request.RangeEnd).Truncate();
        int limit = request.Limit > 0 ? (int)Math.Min(request.Limit, MaxLimit) : DefaultLimit;
        Entry[] found = [.. copies.SelectMany(entries => entries.Reverse().Where(each => Matches(each.Call)).Take(limit + 1))
            .DistinctBy(each => each.Number).OrderBy(each => each.Number)];
        response.More = found.Length > limit;
        response.Records.Add(found.TakeLast(limit).Select(each => WithWantedKeys(each.Call).ToMessage(member)));
        return response;

        // A user can revoke a lease without permission to read its keys.
        Access[] VisibleKeys(FinishedCall call) => reader is not null && call.EndsLease ? [] : call.Keys;

        bool IsWanted(Access access) => wanted.Key.IsEmpty
            || (wanted.Overlaps(access) && (request.Kinds is not [Kind.Delete] || access.Action == Action.Delete));

        bool Matches(FinishedCall call) => (reader is null || call.Caller.User == reader)
            && (request.User.Length == 0 || call.Caller.User == request.User)
            && (request.MaxAgeMs <= 0 || (now - call.Time).TotalMilliseconds <= request.MaxAgeMs)
            && (wanted.Key.IsEmpty || Array.Exists(VisibleKeys(call), IsWanted));

        FinishedCall WithWantedKeys(FinishedCall call)
        {
            Access[] keys = Array.FindAll(VisibleKeys(call), IsWanted);
            return call with { Keys = keys, OmittedKeys = call.OmittedKeys + call.Keys.Length - keys.Length };
        }
    }

    /// <summary>Repeats what is needed to discard a record, which by then has left the processor's cache.</summary>
    private readonly record struct Entry(FinishedCall Call, long Number, DateTime Time, int Weight);

    private sealed class Ring(Kind kind, int maxWeight)
    {
        private long _weight;

        public Kind Kind => kind;

        public Queue<Entry> Entries { get; } = new();

        /// <summary>The time of the newest discarded record.</summary>
        public DateTime? Horizon { get; private set; }

        public void Add(in Entry entry)
        {
            Entries.Enqueue(entry);
            for (_weight += entry.Weight; _weight > maxWeight;)
            {
                Entry oldest = Entries.Dequeue();
                (_weight, Horizon) = (_weight - oldest.Weight, oldest.Time);
            }
        }
    }
}
