using Google.Protobuf;
using Quorate.Client;

namespace Quorate.Etcdctl.Commands;

/// <summary>Which keys "make-mirror" copies, and to which names.</summary>
/// <param name="From">The prefix at the source.</param>
/// <param name="To">The prefix that replaces it at the destination.</param>
/// <param name="SkipsLeased">Whether keys with a lease count as missing at the source.</param>
internal sealed record MirroredKeys(ByteString From, ByteString To, bool SkipsLeased)
{
    public KeyRange Range => KeyRange.Prefix((EtcdBytes)From.Memory);

    public bool Includes(long lease) => lease == 0 || !SkipsLeased;

    public byte[] DestinationOf(ReadOnlyMemory<byte> key) => [.. To.Span, .. key.Span[From.Length..]];

    /// <summary>Returns what a change at the source does at the destination; null for nothing.</summary>
    /// <param name="change">With its previous pair if leased keys are skipped, unless that is compacted.</param>
    public Operation? OperationFor(WatchEvent change)
    {
        if (!change.IsDelete && Includes(change.Pair.Lease))
        {
            return Operation.Put(DestinationOf(change.Pair.Key), change.Pair.Value);
        }

        // A key that gets a lease loses its copy. One that had a lease has none, and a key of that name at the destination
        // belongs to a program there.
        bool isNew = !change.IsDelete && change.Pair.Version == 1;
        bool hasCopy = !isNew && Includes(change.Previous?.Lease ?? 0);
        return hasCopy ? Operation.Delete(KeyRange.Single(DestinationOf(change.Pair.Key))) : null;
    }
}
