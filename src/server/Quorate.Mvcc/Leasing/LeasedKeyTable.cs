using Quorate.Mvcc.Backing;
using Quorate.Storage;

namespace Quorate.Mvcc.Leasing;

/// <summary>Finds the lease of a key, and maintains <see cref="LeaseState.Keys"/>. The lessor's lock guards it.</summary>
/// <remarks>
/// A key is in the list of a lease exactly if the table maps the key to that lease, and the table has the key's index in that
/// list. <c>Add</c> and <c>Remove</c> change both together. A revocation deletes the keys in the list, so a stale entry would
/// delete a key that has moved to another lease, and a missing entry would let a key outlive its lease. The only exception is a
/// revoked lease: it gives up its list at once, and its keys leave the table as they are deleted.
/// </remarks>
internal sealed class LeasedKeyTable
{
    /// <summary>
    /// The memory overhead of one attached key in bytes: the header of its array, its entry in the table, and its entry in the
    /// list of its lease.
    /// </summary>
    private const int KeySize = 28 + 40 + 16;

    /// <summary>
    /// Maps each key to its lease and to its index in that lease's list. With the index, a key can be removed from the list
    /// without a search.
    /// </summary>
    private readonly ShardedTable<byte[], (LeaseState Lease, int Place)> _table = new(ByteOrder.Instance);

    public int Count => _table.Count;

    public long Bytes { get; private set; }

    public IEnumerable<KeyValuePair<byte[], long>> All =>
        _table.All.Select(each => KeyValuePair.Create(each.Key, each.Value.Lease.Id));

    /// <summary>Returns the id of the lease that a key is attached to; 0 if there is none.</summary>
    public long LeaseOf(ReadOnlySpan<byte> key) => _table.Find(key).Lease?.Id ?? 0;

    /// <summary>Attaches a key to a lease. The key must not be attached to any lease at present.</summary>
    public void Add(byte[] key, LeaseState lease)
    {
        List<byte[]> keys = lease.Keys ??= new(1);
        LargeAllocation.MakeRoom(keys, 1);
        _table.Set(key, (lease, keys.Count));
        keys.Add(key);
        lease.Bounds?.Add(key);
        lease.KeyBytes += key.Length;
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
        old.Lease.KeyBytes -= key.Length;
        if (old.Lease.Bounds is { } bounds)
        {
            bounds.Remove(key);
            old.Lease.Bounds = bounds.IsWorthKeeping(old.Lease.KeyBytes) ? bounds : null;
        }

        if (keys.Count < keys.Capacity / 4)
        {
            LargeAllocation.Run(keys.TrimExcess);
        }
    }
}
