namespace Quorate.Mvcc.Leasing;

/// <summary>
/// Remembers to whom each lease was granted, and counts the leases of each owner. The database has no field for the owner, so a
/// member knows it only for the grants that it has seen since its start. Only one thread at a time may change the table; any
/// thread may read it.
/// </summary>
internal sealed class LeaseOwners
{
    private readonly Lock _lock = new();
    private readonly ShardedTable<long, Owner> _byLease = new();
    private readonly Dictionary<string, Owner> _byName = [];

    public int CountOf(string user)
    {
        lock (_lock)
        {
            return _byName.TryGetValue(user, out Owner? owner) ? owner.Leases : 0;
        }
    }

    /// <summary>Returns the owner of a lease; empty if it is not known.</summary>
    public string OwnerOf(long lease)
    {
        lock (_lock)
        {
            return _byLease.TryGetValue(lease, out Owner? owner) ? owner.Name : "";
        }
    }

    public (string Owner, int Leases)[] Counts()
    {
        lock (_lock)
        {
            return [.. _byName.Values.Select(owner => (owner.Name, owner.Leases))];
        }
    }

    /// <summary>Records the owner of a lease, and counts the lease for that owner. A lease without an owner is ignored.</summary>
    /// <param name="user">Null or empty if the grant names no user.</param>
    public void Add(long lease, string? user)
    {
        if (string.IsNullOrEmpty(user))
        {
            return;
        }

        lock (_lock)
        {
            if (!_byName.TryGetValue(user, out Owner? owner))
            {
                _byName[user] = owner = new Owner(user);
            }

            _byLease.Set(lease, owner);
            owner.Leases++;
        }
    }

    public void Remove(long lease)
    {
        lock (_lock)
        {
            if (_byLease.Remove(lease, out Owner? owner) && --owner.Leases == 0)
            {
                _byName.Remove(owner.Name);
            }
        }
    }

    /// <summary>Forgets the leases that no longer exist after a snapshot has replaced the database.</summary>
    public void KeepOnly(Func<long, bool> exists) =>
        _byLease.All.Select(each => each.Key).Where(lease => !exists(lease)).ToList().ForEach(Remove);

    private sealed class Owner(string name)
    {
        public string Name => name;

        public int Leases { get; set; }
    }
}
