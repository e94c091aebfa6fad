namespace Quorate.Mvcc.Indexing;

/// <summary>Keys with their revisions, which the <see cref="IndexLoader"/> reads once, in the order of the keys.</summary>
internal interface ISortedKeyReader
{
    /// <summary>The current key. It is valid until the next move.</summary>
    ReadOnlySpan<byte> Key { get; }

    /// <summary>Moves to the next key. Returns false at the end.</summary>
    bool MoveNext();

    /// <summary>Appends the key's revisions to a list, oldest first. It must be called once for each key.</summary>
    /// <returns>
    /// The create revision, version and lease of the newest revision, which are 0 for a tombstone. The lease is null if it is not
    /// known.
    /// </returns>
    (long Created, long Version, long? Lease) Read(List<Revision> revisions);
}
