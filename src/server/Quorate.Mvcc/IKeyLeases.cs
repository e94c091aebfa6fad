using System.ComponentModel;

namespace Quorate.Mvcc;

/// <summary>The functions of leases that the keyspace needs.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IKeyLeases
{
    /// <summary>Whether a key may have been attached to a lease that does not exist, since the leases were last read.</summary>
    internal bool MayHaveIgnoredKey => true;

    bool Exists(long lease);

    /// <summary>Returns the id of the lease that a key is attached to; 0 if there is none.</summary>
    long LeaseOf(byte[] key);

    /// <summary>Returns the id of the lease that a key is attached to; 0 if there is none. Any thread may call it.</summary>
    long LeaseOf(ReadOnlySpan<byte> key) => LeaseOf(key.ToArray());

    /// <summary>Attaches a key to a lease instead of its previous one. A lease id of 0 only detaches the key.</summary>
    void Attach(byte[] key, long lease);

    /// <summary>
    /// Reads the leases again after the database was replaced, and attaches keys to them. Other threads see either the old leases
    /// or the new ones.
    /// </summary>
    void Reload(IReadOnlyDictionary<byte[], long> leaseByKey);
}
