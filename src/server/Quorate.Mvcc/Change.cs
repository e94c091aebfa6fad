namespace Quorate.Mvcc;

/// <summary>A change of one key, as the keyspace passes it to watchers.</summary>
/// <param name="Row">The encoded KeyValue as stored; null for a deletion.</param>
/// <param name="Created">
/// The key's create revision. It is 0 for a deletion. If it equals the revision of this change, the key was created in that
/// revision.
/// </param>
internal sealed record Change(byte[] Key, byte[]? Row, long Created)
{
    public bool IsDelete => Row is null;
}
