using Quorate.Mvcc;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Upkeep.Corruption;

/// <summary>The result of comparing this member's revision and key history with those of one peer.</summary>
/// <param name="Answer">The answer from which the peer's current revision is known.</param>
/// <param name="Lead">
/// By how many revisions the peer is at least ahead of this member at the same point of the log; negative if it is behind.
/// </param>
/// <param name="IsQuiet">
/// Whether this member's revision stayed the same during the comparison. If so, <paramref name="Lead"/> is the exact difference
/// and not only a bound, except that it is 0 for a lagging peer that could not be made to catch up first.
/// </param>
internal sealed record KeyComparisonResult(PeerAnswer Peer, KeyHash Answer, long Lead, bool IsQuiet)
{
    public long Revision => Answer.Revision;

    /// <summary>
    /// Whether both members have stored the same hash for a compaction; null unless this comparison is the first for that
    /// compaction. A mismatch only triggers fresh hashes, because versions of etcd may store different hashes for equal keys.
    /// </summary>
    public bool? StoredHashAgrees { get; init; }

    /// <summary>The hash that the peer has computed, if any.</summary>
    public KeyHash? Hash { get; init; }

    /// <summary>Whether this member has the same <see cref="Hash"/>; null if the two cannot be compared.</summary>
    public bool? HashAgrees { get; init; }

    public bool Differs => HashAgrees == false || Lead != 0;

    public bool Agrees => HashAgrees == true && Lead == 0;

    /// <summary>For a peer that differs: a revision at or before which the difference began.</summary>
    public long DiffersAt => HashAgrees == false ? Hash!.Value.HashRevision : Math.Min(Revision, Revision - Lead) + 1;

    /// <summary>Whether two peers differ from this member in the same way, and so agree with each other.</summary>
    public bool DiffersLike(KeyComparisonResult other) =>
        HashAgrees != true && Hash is { } hash && hash.Matches(other.Hash) is { } same
            ? same
            : HashAgrees != false && other.HashAgrees != false && IsQuiet && other.IsQuiet && Lead == other.Lead;
}
