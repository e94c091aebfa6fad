using Quorate.Mvcc;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Upkeep.Corruption;

/// <summary>Requests hashes from peers, and compares them, for all checks of corruption and divergence.</summary>
internal static class PeerHashes
{
    /// <summary>
    /// The lowest rate, in bytes per second, at which a peer is expected to hash its database. The time limit of a request is
    /// extended accordingly.
    /// </summary>
    private const long SlowestHash = 20_000_000;

    /// <summary>Whether two hashes are equal; null unless they cover the same part of the history.</summary>
    public static bool? Matches(this KeyHash one, KeyHash? other) =>
        one.HashRevision == other?.HashRevision && one.CompactRevision == other?.CompactRevision ? one.Hash == other?.Hash : null;

    /// <summary>Returns null if the peer does not answer in time, or does not have the revision.</summary>
    public static async Task<KeyHash?> AskHashAsync(this IPeerTransport transport, ClusterMember peer, long revision,
        MemberOptions options, long databaseSize, CancellationToken cancellation)
    {
        TimeSpan reading = TimeSpan.FromSeconds(databaseSize / SlowestHash);
        using var limit = new CancellationTokenSource(options.RequestTimeout + reading, options.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation);
        try
        {
            return await transport.GetHashAsync(peer, revision, either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return null;
        }
    }
}
