using Quorate.Mvcc.Backing;

namespace Quorate.Mvcc.Leasing;

/// <summary>Finds the lease of a key, and maintains <see cref="LeaseState.Keys"/>. The lessor's lock guards it.</summary>
internal sealed class LeasedKeys
{
    /// <summary>In bytes, besides the key itself: its array, and its places in the table and in its lease's list.</summary>
    private const int KeySize = 28 + 40 + 16;

    /// <summary>With its place in the list, a key leaves a lease without a search.</summary>
    private readonly ShardedTable<byte[], (LeaseState Lease, int Place)> _table = new(ByteOrder.Instance);

    public int Count => _table.Count;

    public long Bytes { get; private set; }

    public IEnumerable<KeyValuePair<byte[], long>> All =>
        _table.All.Select(each => KeyValuePair.Create(each.Key, each.Value.Lease.Id));

    /// <summary>Returns 0 for a key without a lease.</summary>
    public long LeaseOf(ReadOnlySpan<byte> key) => _table.Find(key).Lease?.Id ?? 0;

    /// <summary>Adds a key that has no lease.</summary>
    public void Add(byte[] key, LeaseState lease)
    {
        List<byte[]> keys = lease.Keys ??= new(1);
        _table.Set(key, (lease, keys.Count));
        keys.Add(key);
        Bytes += KeySize + key.Length;
    }

    public void Remove(byte[] key)
    {
        if (!_table.Remove(key, out (LeaseState Lease, int Place) old))
        {
            return;
        }

        Bytes -= KeySize + key.Length;
        if (old.Lease.Keys is not { } keys)
        {
            return;
        }

        if (old.Place < keys.Count - 1)
        {
            _table.Set(keys[old.Place] = keys[^1], old);
        }

        keys.RemoveAt(keys.Count - 1);
        if (keys.Count < keys.Capacity / 4)
        {
            keys.TrimExcess();
        }
    }
}
