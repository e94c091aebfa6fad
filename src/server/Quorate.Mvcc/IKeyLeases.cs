namespace Quorate.Mvcc;

/// <summary>
/// What the keyspace needs from the lessor: checking that a lease exists, and tracking which lease each key is attached to.
/// </summary>
internal interface IKeyLeases
{
    /// <summary>
    /// Whether <c>Attach</c> may have ignored a key, because its lease did not exist, since the leases were last loaded. The row
    /// of such a key names a lease, although <c>LeaseOf</c> returns 0.
    /// </summary>
    internal bool MayHaveIgnoredKey => true;

    bool Exists(long lease);

    /// <summary>Returns the id of the lease that a key is attached to; 0 if there is none. Any thread may call it.</summary>
    long LeaseOf(byte[] key);

    /// <inheritdoc cref="LeaseOf(byte[])"/>
    long LeaseOf(ReadOnlySpan<byte> key) => LeaseOf(key.ToArray());

    /// <summary>Attaches a key to a lease instead of its previous one. A lease id of 0 only detaches the key.</summary>
    void Attach(byte[] key, long lease);

    /// <summary>
    /// Reads the leases again after the database was replaced, and attaches keys to them. Other threads see either the old leases
    /// or the new ones.
    /// </summary>
    void Reload(IReadOnlyDictionary<byte[], long> leaseByKey);
}
