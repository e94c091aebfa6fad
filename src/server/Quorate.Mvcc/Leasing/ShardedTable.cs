using System.Diagnostics.CodeAnalysis;

namespace Quorate.Mvcc.Leasing;

/// <summary>
/// A hash table that is split into many small dictionaries, so that its memory grows and shrinks in small steps. A single
/// dictionary never shrinks, and needs three times its size at the moment when it grows. It is not thread-safe.
/// </summary>
internal sealed class ShardedTable<TKey, TValue>(IEqualityComparer<TKey>? comparer = null)
    where TKey : notnull
{
    private const int ShardBits = 8;

    /// <summary>
    /// Hash codes that differ only in this many low bits share a shard. Lease IDs usually come from a counter, so successive
    /// grants then touch neighbouring memory, and the collector visits the leases in the order in which they lie on the heap.
    /// </summary>
    private const int RunBits = 10;

    /// <summary>
    /// The number of unused entries that a shard may always keep, so that a small shard is not resized at each change.
    /// </summary>
    private const int Slack = 16;

    private readonly Dictionary<TKey, TValue>?[] _shards = new Dictionary<TKey, TValue>?[1 << ShardBits];

    public int Count { get; private set; }

    /// <summary>The entries in no particular order. The table must not change while they are enumerated.</summary>
    public IEnumerable<KeyValuePair<TKey, TValue>> All => _shards.Where(shard => shard is not null).SelectMany(shard => shard!);

    public IEnumerable<TValue> Values => All.Select(entry => entry.Value);

    public bool ContainsKey(TKey key) => TryGetValue(key, out _);

    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        value = default;
        return ShardOf(key)?.TryGetValue(key, out value) == true;
    }

    /// <summary>
    /// Looks up a key that is given as another type, such as a span instead of an array. The comparer must support that type.
    /// Returns the default value if the key is not in the table.
    /// </summary>
    public TValue? Find<TOther>(TOther key)
        where TOther : notnull, allows ref struct =>
        ShardAt(((IAlternateEqualityComparer<TOther, TKey>)comparer!).GetHashCode(key)) is { } shard
            && shard.GetAlternateLookup<TOther>().TryGetValue(key, out TValue? value) ? value : default;

    public void Set(TKey key, TValue value)
    {
        Dictionary<TKey, TValue> shard = ShardOf(key) ??= new(comparer);
        int before = shard.Count;
        if (before >= Slack && before == shard.Capacity)
        {
            shard.EnsureCapacity(before + (before / 8));
        }

        shard[key] = value;
        Count += shard.Count - before;
    }

    public bool Remove(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        value = default;
        if (ShardOf(key) is not { } shard || !shard.Remove(key, out value))
        {
            return false;
        }

        if (shard.Capacity > Slack + (shard.Count * 3 / 2))
        {
            shard.TrimExcess();
        }

        Count--;
        return true;
    }

    public void Clear()
    {
        Array.Clear(_shards);
        Count = 0;
    }

    private ref Dictionary<TKey, TValue>? ShardOf(TKey key) => ref ShardAt(comparer?.GetHashCode(key) ?? key.GetHashCode());

    /// <summary>Selects the shard by Fibonacci hashing, which spreads consecutive runs evenly over the shards.</summary>
    private ref Dictionary<TKey, TValue>? ShardAt(int hash) =>
        ref _shards[(((uint)hash >> RunBits) * 0x9E3779B9) >> (32 - ShardBits)];
}
