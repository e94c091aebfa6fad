using Quorate.Protocol.Observing;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;
using Entry = Quorate.Server.Recording.CallRecordBuffer.Entry;
using Kind = Quorate.Protocol.Observing.CallRecord.Types.Kind;

namespace Quorate.Server.Recording;

/// <summary>
/// Keeps the records of a member's latest calls in memory, by kind: writes, deletions, failures and so on. Each kind has its own
/// share of memory, so that a flood of puts or refusals displaces no deletion. It is thread-safe.
/// </summary>
internal sealed class RecentCalls(TimeProvider time)
{
    private const int DefaultLimit = 100;
    private const int MaxLimit = 10_000;
    private const int MiB = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly DateTimeOffset _started = time.GetUtcNow();

    /// <summary>
    /// One ring for each kind, indexed in the order of the kinds' numbers. The sizes hold about 3,000 writes, 12,000 deletions,
    /// and 1,500 each of administrative, failed and slow calls.
    /// </summary>
    private readonly CallRecordBuffer[] _rings =
    [
        new(Kind.Write, 7 * MiB / 8, collapses: true), new(Kind.Delete, 7 * MiB / 2), new(Kind.Admin, MiB / 2),
        new(Kind.Failed, MiB / 2, collapses: true), new(Kind.Slow, MiB / 2), new(Kind.Login, MiB / 4, collapses: true),
    ];

    /// <summary>
    /// A separate ring for deletions by the end of a lease. Under Kubernetes, expiring events would otherwise soon displace all
    /// other deletions. It holds about 6,000 ended leases.
    /// </summary>
    private readonly CallRecordBuffer _leaseEnds = new(Kind.Delete, 7 * MiB / 4);

    private long _count;

    public void Add(FinishedCall call, int weight)
    {
        lock (_lock)
        {
            _count++;
            for (int kinds = (int)call.Kinds; kinds != 0; kinds &= kinds - 1)
            {
                CallRecordBuffer ring = _rings[int.TrailingZeroCount(kinds) - (int)Kind.Write];
                (ring.Kind == Kind.Delete && call.EndsLease ? _leaseEnds : ring).Add(call, _count, weight);
            }
        }
    }

    /// <param name="reader">If not null, only the records of this user's calls are listed.</param>
    public CallListResponse List(CallListRequest request, string? reader, ulong member)
    {
        var response = new CallListResponse { StartedUnixMs = _started.ToUnixTimeMilliseconds(), IsOwnOnly = reader is not null };
        List<Entry[]> copies = [];
        lock (_lock)
        {
            foreach (IGrouping<Kind, CallRecordBuffer> rings in _rings.Append(_leaseEnds).GroupBy(ring => ring.Kind)
                .Where(rings => request.Kinds.Count == 0 ? rings.Key != Kind.Login : request.Kinds.Contains(rings.Key)))
            {
                copies.AddRange(rings.Select(ring => ring.ToArray()));
                if (rings.Max(ring => ring.Horizon) is { } horizon)
                {
                    long milliseconds = new DateTimeOffset(horizon).ToUnixTimeMilliseconds();
                    response.Horizons.Add(new CallHorizon { Kind = rings.Key, TimeUnixMs = milliseconds });
                }
            }
        }

        DateTime now = time.GetUtcNow().UtcDateTime;
        RecordedKeyAccess wanted = new RecordedKeyAccess(default, request.Key, request.RangeEnd).Truncate();
        bool isAboutChanges = request.Kinds.Count > 0 && request.Kinds.All(kind => kind is Kind.Write or Kind.Delete);
        int limit = request.Limit > 0 ? (int)Math.Min(request.Limit, MaxLimit) : DefaultLimit;
        Entry[] found = [.. copies.SelectMany(Newest).DistinctBy(each => each.Number).OrderBy(each => each.Number)];
        response.More = found.Length > limit;
        response.Records.Add(found.TakeLast(limit).Select(each => WithWantedKeys(each.Call).ToMessage(member, each.Repeats)));
        return response;

        // If more calls on a range match than the limit allows, merge repetitions of the same call first, so that frequent writes
        // to one key do not hide the other keys. A signature of 0 means that this ring does not merge calls.
        IEnumerable<Entry> Newest(Entry[] entries)
        {
            Entry[] matches = Array.FindAll(entries, each => Matches(each.Call));
            return (matches.Length > limit && !request.RangeEnd.IsEmpty && matches[0].Signature != 0
                ? matches[CallRecordBuffer.Collapse(matches).Unused..] : matches).TakeLast(limit + 1);
        }

        // Hide the keys of an ended lease from a reader who may see only its own calls, because a user can revoke a lease without
        // the permission to read its keys.
        RecordedKeyAccess[] VisibleKeys(FinishedCall call) => reader is not null && call.EndsLease ? [] : call.Keys;

        // A transaction is a write or a deletion only for the keys that it changes. Those who wait for a lock, for example, write
        // their own key and read that of the holder.
        bool IsWanted(RecordedKeyAccess access) => wanted.Key.IsEmpty || (wanted.Overlaps(access) && access.Action switch
        {
            Action.Read => !isAboutChanges,
            Action.Put => request.Kinds is not [Kind.Delete],
            _ => true,
        });

        bool Matches(FinishedCall call) => (reader is null || call.Caller.User == reader)
            && (request.User.Length == 0 || call.Caller.User == request.User)
            && (request.MaxAgeMs <= 0 || (now - call.Time).TotalMilliseconds <= request.MaxAgeMs)
            && (wanted.Key.IsEmpty || Array.Exists(VisibleKeys(call), IsWanted));

        FinishedCall WithWantedKeys(FinishedCall call)
        {
            RecordedKeyAccess[] keys = Array.FindAll(VisibleKeys(call), IsWanted);
            return call with { Keys = keys, OmittedKeys = call.OmittedKeys + call.Keys.Length - keys.Length };
        }
    }
}
