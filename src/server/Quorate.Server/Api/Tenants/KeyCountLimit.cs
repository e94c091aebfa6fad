using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Limits the number of keys that exist under a prefix. The key index knows that number without a scan. The key of a pending put
/// keeps its room even if it is deleted meanwhile, because the put may create it again.
/// </summary>
internal sealed class KeyCountLimit(StoredLimit role, Keyspace keyspace) : ActiveLimit(role)
{
    private readonly KeyRange _range = new(role.Subject.ToByteArray(), KeyRanges.EndOfPrefix(role.Subject.Span));

    /// <summary>For each key under the prefix, the number of puts that have reserved room and not yet released it.</summary>
    private readonly Dictionary<ByteString, int> _pending = [];

    public override long Used => keyspace.CountKeys(_range);

    protected override string Rule => $"is limited to {Role.Max} keys";

    public override LimitReservation ClaimOf(InternalRaftRequest request)
    {
        List<ByteString> keys = [];
        long cost = CostOfPuts(request, put =>
        {
            if (!_range.Contains(put.Key.Span))
            {
                return 0;
            }

            keys.Add(put.Key);
            return 1;
        });
        return new LimitReservation(this, cost, keys);
    }

    public override bool HasRoomFor(LimitReservation claim, InternalRaftRequest request)
    {
        if (claim.Keys!.TrueForAll(key => keyspace.HasKey(key.Span)) || Used + _pending.Count + claim.Cost <= Role.Max)
        {
            return true;
        }

        // Count the existing keys first, and then look for the request's new ones. A key that is deleted between the two steps is
        // then counted twice, which errs on the safe side. In the other order it would not be counted at all.
        long occupied = keyspace.CountKeys(_range, _pending.Keys);
        return occupied + CostOfPuts(request, put => IsNew(put.Key) ? 1 : 0) <= Role.Max;
    }

    public override void Reserve(LimitReservation claim) =>
        claim.Keys!.ForEach(key => _pending[key] = _pending.GetValueOrDefault(key) + 1);

    public override void Release(LimitReservation claim)
    {
        foreach (ByteString key in claim.Keys!)
        {
            if (--_pending[key] == 0)
            {
                _pending.Remove(key);
            }
        }
    }

    private bool IsNew(ByteString key) => _range.Contains(key.Span) && !_pending.ContainsKey(key) && !keyspace.HasKey(key.Span);
}
